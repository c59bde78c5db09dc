package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/drain"
	"orch/internal/span"
)

// failureNotice is how long a failed operation on a volume counts as a problem.
const failureNotice = 24 * time.Hour

// examineVolumes adds the problems of volumes, of their operations, and those that they cause on nodes.
func (p *Evidence) examineVolumes(add func(Finding)) {
	onNode := map[string][]*api.VolumeStatus{} // by id
	operations := map[string]bool{}            // by id: several rows may have one
	for _, v := range p.Volumes {
		onNode[v.Row.NodeId] = append(onNode[v.Row.NodeId], v)
		if v.Problem != "" {
			f := subject(KindVolume, v.Id).finding(CodeVolumeUnusable, v.Problem, v.Advice).withEngineAdvice(v)
			if v.Condition == api.VolumeUnreachable && !v.Row.Missing && !v.Row.Unowned && !v.Row.Outdated {
				f.cause = subject(KindNode, v.Node)
				f.Advice = safeAdvice(v) // the node's finding has the other steps, once for all volumes
			}
			add(f.criticalIf(v.Condition != api.VolumeUnowned))
		}
		if op := v.Row.Operation; op != nil && !operations[op.Id] {
			operations[op.Id] = true
			p.examineOperation(v, add)
		}
	}
	for _, v := range p.Orphans {
		add(subject(KindVolume, v.Id).finding(CodeVolumeOrphaned, v.Problem, v.Advice))
	}
	for _, n := range p.Nodes {
		if n.Status != api.NodeUp {
			continue
		}
		node := subject(KindNode, n.Name)
		var all, holding []string
		for _, v := range onNode[n.Id] {
			if all = append(all, v.Id); drain.IsTiedTo(v.Row, n) && drain.IsHeldUpBy(v, p.Undrained) {
				holding = append(holding, v.Id)
			}
		}
		switch {
		case len(holding) > 0 && n.DrainStops:
			add(node.finding(CodeDrainBlocked, "it is draining, but tasks can't stop yet",
				"`orch stack stop` stops a whole stack without waiting, and `orch node activate "+n.Name+
					"` ends the drain").withDetail(p.stopWait(n)).withRemedy(RemedyActivateNode).plannedIf(true))
		case len(holding) > 0 && n.Availability == api.NodeDrain:
			add(node.finding(CodeDrainBlocked, "it is draining, but tasks stay there for "+volumeList(holding),
				"`orch node drain "+n.Name+" --volumes` moves them, and --stop stops them; `orch node activate "+n.Name+
					"` ends the drain").withRemedy(RemedyActivateNode).plannedIf(true))
		}
		if len(all) > 0 && !state.KnowsRows(n) {
			add(node.finding(CodeNodeOutdated,
				"its orch is too old to notice if data goes missing from "+volumeList(all), "run `orch upgrade`"))
		}
	}
}

// lacksData reports whether a service, given by id, waits for an operator to provide the data of a volume.
func (p *Evidence) lacksData(service string) bool {
	isOwn := func(slot string) bool { return strings.HasPrefix(slot, service+".") }
	return slices.ContainsFunc(p.Volumes, func(v *api.VolumeStatus) bool {
		isGone := v.Condition == api.VolumeMissing || v.Condition == api.VolumeUnowned ||
			v.Condition == api.VolumeStranded
		return isGone && slices.ContainsFunc(v.Slots, isOwn)
	})
}

// stopWait returns what the first task that a drain has yet to stop on a node waits for.
func (p *Evidence) stopWait(n *api.Node) string {
	for _, t := range p.Undrained {
		if t.NodeId == n.Id && state.Wanted(t) && t.Wait != nil {
			return t.SlotId + ": " + phrase.Reason(t.Wait)
		}
	}
	return "`orch node ps " + n.Name + "` lists them"
}

// removalSteps returns how to do without a node that is down. The step that discards the most data comes last.
func removalSteps(n *api.Node, volumes []*api.VolumeStatus) (steps []string) {
	var lost []string
	var spare, command string
	for _, v := range volumes {
		switch {
		case v.Row.NodeId != n.Id || v.Problem == "":
		case adviceCode(v, subject(KindVolume, v.Id)) == api.AdviceRecoverVolume:
			command = "run `orch volume recover --from " + n.Name + "`" // which also has the replicas filled
		case !v.Replica:
			lost = append(lost, v.Id)
		default:
			spare = "add a node unless one is spare, and "
			command = cmp.Or(command, "run `orch volume abandon --replicas --node "+n.Name+"`")
		}
	}
	if command != "" {
		steps = append(steps, spare+command)
	}
	removal := "run `orch node rm " + n.Name + "`"
	if len(lost) > 0 {
		removal += "; as a last resort, `orch node rm " + n.Name + " --abandon-volumes` gives up " + volumeList(lost)
	}
	return append(steps, removal)
}

// examineOperation adds the newest operation on a volume if it waits, or has failed recently.
func (p *Evidence) examineOperation(v *api.VolumeStatus, add func(Finding)) {
	volume, op := subject(KindVolume, v.Id), v.Row.Operation
	switch {
	case volumeop.Of(op).Routine: // the state of its backups says what is wrong
	case v.Row.Busy() && op.Wait != nil && !op.Committed():
		add(volume.finding(CodeOperationWaiting,
			fmt.Sprintf("its %s is waiting: %s", volumeop.Of(op).Noun, phrase.Reason(op.Wait)),
			fmt.Sprintf("`%s` cancels the %s", volumeop.CancelCommand(v.Row), volumeop.Of(op).Noun)).
			withRemedy(RemedyCancelOperation))
	case op.Outcome == api.OutcomeFailed && p.Now.Sub(op.EndedAt.AsTime()) < failureNotice:
		problem := fmt.Sprintf("its %s failed %s ago: %s", volumeop.Of(op).Noun,
			span.Coarse(p.Now.Sub(op.EndedAt.AsTime())), phrase.Reason(op))
		cause := p.downNode(func(n *api.Node) bool {
			isNeeded := n.Id == op.Target || n.Id == op.Source && op.Kind == api.OperationMove && !op.Committed()
			return isNeeded && !op.EndedAt.AsTime().Before(n.StatusSince.AsTime())
		})
		if stack := v.Row.Stack(); !op.Committed() {
			advice, remedy := retryAdvice(v)
			add(volume.finding(CodeOperationFailed, problem, advice).withRemedy(remedy).causedBy(cause).
				criticalIf(remedy == RemedyRecoverVolume))
		} else if !p.hasConverged(stack) { // otherwise the tasks have recovered
			add(volume.finding(CodeOperationFailed, problem, "run `orch ps "+stack+"`").
				withLink(subject(KindStack, stack)).causedBy(cause))
		}
	}
}

// retryAdvice returns how to repeat the operation on a volume, which has failed before it changed anything.
func retryAdvice(v *api.VolumeStatus) (string, Remedy) {
	op, kind := v.Row.Operation, volumeop.Of(v.Row.Operation)
	switch {
	case kind.Restores && op.RunSubject != v.Id:
		return fmt.Sprintf("`orch volume restore %s --as %s` restores the newest backup", op.RunSubject, v.Id), ""
	case kind.Fences:
		return kind.Retry.Fill(v.Id, v.Node, ""), RemedyRecoverVolume
	}
	return kind.Retry.Fill(volumeop.Argument(v.Row), v.Node, ""), ""
}

func (p *Evidence) hasConverged(stack string) bool {
	return slices.ContainsFunc(p.Stacks, func(s *api.StackStatus) bool { return s.Stack == stack && s.Converged })
}

// volumeList returns ids as "volume shop/data" or "volumes shop/data, shop/files".
func volumeList(ids []string) string {
	if len(ids) == 1 {
		return "volume " + ids[0]
	}
	return "volumes " + strings.Join(ids, ", ")
}
