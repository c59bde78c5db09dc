package problem

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/drain"
)

// examineVolumes adds the problems of volumes, of their operations, and those that they cause on nodes.
func (ev *Evidence) examineVolumes(add func(Finding)) {
	onNode := map[string][]*api.VolumeStatus{} // by id
	operations := map[string]bool{}            // by id: several rows may have one
	for _, v := range ev.Volumes {
		onNode[v.Row.NodeId] = append(onNode[v.Row.NodeId], v)
		if v.Problem != "" {
			add(unusableVolume(v))
		}
		if v.SaferNode != "" {
			add(sharedNodeNote(v))
		}
		if op := v.Row.Operation; op != nil && !operations[op.Id] {
			operations[op.Id] = true
			ev.examineOperation(v, add)
		}
	}
	for _, v := range ev.Orphans {
		f := subject(KindVolume, v.Id).finding(CodeVolumeOrphaned, v.Problem, v.Advice)
		f.Steps = v.Steps
		add(f)
	}
	for _, n := range ev.Nodes {
		if n.Status == api.NodeUp {
			ev.examineDrain(n, onNode[n.Id], add)
			examineAgentAge(n, onNode[n.Id], add)
		}
	}
}

// unusableVolume returns the finding about a volume whose status has a problem.
func unusableVolume(v *api.VolumeStatus) Finding {
	f := subject(KindVolume, v.Id).finding(CodeVolumeUnusable, v.Problem, v.Advice).withEngineAdvice(v)
	f.Steps = v.Steps
	// A node that is down is only the cause if the volume will be usable once that node is back.
	outlastsOutage := v.Row.Missing || v.Row.Unowned || v.Row.Outdated
	if v.Condition == api.VolumeUnreachable && !outlastsOutage {
		f.cause = subject(KindNode, v.Node)
		f.usedBy = firstUser(v)
		f.Advice = safeAdvice(v) // the node's finding has the other steps, once for all volumes
		if slices.ContainsFunc(v.Steps, isRecovery) {
			// Otherwise this advice would read as if only the node's return could bring the data back.
			f.Advice += "; if the node is gone for good, `orch volume recover` brings the volume back, as the " +
				"advice for node " + v.Node + " describes"
		}
		f.Steps = nil
	}
	return f.criticalIf(v.Condition != api.VolumeUnowned) // its data is there, and only has to be adopted
}

func isRecovery(step *api.AdviceStep) bool {
	return strings.HasPrefix(step.Command, "orch volume recover ")
}

// examineDrain adds a finding if the volumes on a node keep its drain from ending.
func (ev *Evidence) examineDrain(n *api.Node, volumes []*api.VolumeStatus, add func(Finding)) {
	var blocking []string
	for _, v := range volumes {
		if drain.IsTiedTo(v.Row, n) && drain.IsHeldUpBy(v, ev.Undrained) {
			blocking = append(blocking, v.Id)
		}
	}
	if len(blocking) == 0 {
		ev.examineSleepers(n, add)
		return
	}
	node := subject(KindNode, n.Name)
	activate := "`orch node activate " + n.Name + "` ends the drain"
	var f Finding
	switch {
	case n.DrainStops: // `orch node drain --stop`
		f = node.finding(CodeDrainBlocked, "it is draining, but tasks can't stop yet",
			"`orch stack stop` stops a whole stack without waiting, and "+activate).withDetail(ev.stopWait(n))
	case n.Availability == api.NodeDrain:
		f = node.finding(CodeDrainBlocked, "it is draining, but tasks stay there for "+volumeList(blocking), "").
			withSteps(ev.NodeAdvice[n.Id].GetSteps()...)
		if len(f.Steps) == 0 { // an older engine hasn't tried it
			f.Advice = "`orch node drain " + n.Name + " --volumes` moves them"
		}
		f.Advice += "; `orch node drain " + n.Name + " --stop` stops the tasks; " + activate
	default:
		return // the node isn't being drained
	}
	add(f.withRemedy(RemedyActivateNode).planned()) // an operator is at work, so the event can wait longer
}

// examineSleepers adds a finding if sleeping services keep the drain of a node from ending.
func (ev *Evidence) examineSleepers(n *api.Node, add func(Finding)) {
	if n.Availability != api.NodeDrain || n.DrainStops {
		return
	}
	sleepers := drain.Sleepers(ev.Stacks, n.Name)
	if len(sleepers) == 0 {
		return
	}
	advice := "let another node fit them, or end the drain with `orch node activate " + n.Name + "`"
	f := subject(KindNode, n.Name).finding(CodeDrainBlocked, "it is draining, but sleeping services need it", advice)
	add(f.withDetail(strings.Join(sleepers, ", ")).withRemedy(RemedyActivateNode).planned())
}

// examineAgentAge adds a finding if a node has volumes, but its agent is too old to watch them.
func examineAgentAge(n *api.Node, volumes []*api.VolumeStatus, add func(Finding)) {
	if len(volumes) == 0 || state.KnowsRows(n) {
		return
	}
	var ids []string
	for _, v := range volumes {
		ids = append(ids, v.Id)
	}
	problem := "its orch is too old to notice if data goes missing from " + volumeList(ids)
	add(subject(KindNode, n.Name).finding(CodeNodeOutdated, problem, "run `orch upgrade`"))
}

// lacksData reports whether a service, given by id, waits for an operator to provide the data of a volume.
func (ev *Evidence) lacksData(service string) bool {
	isOwn := func(slot string) bool { return strings.HasPrefix(slot, service+".") }
	return slices.ContainsFunc(ev.Volumes, func(v *api.VolumeStatus) bool {
		isGone := v.Condition == api.VolumeMissing || v.Condition == api.VolumeUnowned ||
			v.Condition == api.VolumeStranded // its node was removed
		return isGone && slices.ContainsFunc(v.Slots, isOwn)
	})
}

// stopWait returns what the first task that a drain has yet to stop on a node waits for.
func (ev *Evidence) stopWait(n *api.Node) string {
	for _, t := range ev.Undrained { // the tasks of all drained nodes with volumes
		if t.NodeId == n.Id && state.Wanted(t) && t.Wait != nil {
			return t.SlotId + ": " + phrase.Reason(t.Wait)
		}
	}
	return "`orch node ps " + n.Name + "` lists them"
}

// volumeList returns ids as "volume shop/data" or "volumes shop/data, shop/files".
func volumeList(ids []string) string {
	if len(ids) == 1 {
		return "volume " + ids[0]
	}
	return "volumes " + strings.Join(ids, ", ")
}
