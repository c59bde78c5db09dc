package simtest

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// A slot that has no data yet must not start empty while data goes unused. That can only be judged once the cluster is
// at rest (CheckAtRest), because another slot may still take the data. So this file makes no checks. It records what
// the engine could have chosen when it placed the slot.

// firstPlacement is where a slot was placed while it had no data of a volume.
type firstPlacement struct {
	slot, volume, host string
	passedOver         []*dataset // the data on other hosts that it could have had
	opensCopy          bool       // the host had no copy, and no other slot had begun there
	// hadWaitingReplica is set if another replica without a copy was waiting. The data may have been kept for that one.
	hadWaitingReplica bool
	// isExempt is set if the slot didn't start empty, or once an operator has changed who uses what, for example by
	// another release. A copy that is unused after that says nothing about the choice.
	isExempt bool
}

func (p *firstPlacement) isOn(volume, host string) bool { return p.volume == volume && p.host == host }

// notePlacement notes that a task has got its node.
func (o *Oracle) notePlacement(t *api.Task) {
	v := o.world.State.View()
	o.isPlacedByCurrentPlaybook[t.Id] = true
	o.volumesAtPlacement[t.Id] = o.volumesOf(t, v.Version(t.ServiceId, t.Version).GetTask())
	if t.Operation != "" || t.Console != nil {
		return // it goes where its operation or its service has the data
	}
	slot := regularSlot(t.SlotId)
	host := v.Node(t.NodeId).GetName()
	for _, volume := range o.volumesAtPlacement[t.Id] {
		if isNumberedSlot(slot) { // a global slot has no choice of copies
			o.untieRenamedSlots(slot, volume, host, o.playbookOf(t))
			if own := o.datasetOfSlot(slot, volume); own != nil && o.mayLeaveForHost(slot, own, host) {
				own.dropSlot(slot) // so it counts as a new slot below
			}
		}
		if o.datasetOfSlot(slot, volume) == nil { // otherwise checkData insists on that data when the task starts
			o.noteFirstPlacement(t, volume, host)
		}
	}
}

// noteFirstPlacement records the placement of a slot without data. The slot may have been placed before without ever
// starting. On the same host, the earlier record stays, as the choice was made then. On another host, it is replaced.
func (o *Oracle) noteFirstPlacement(t *api.Task, volume, host string) {
	isOfSlot := func(p *firstPlacement) bool { return p.slot == regularSlot(t.SlotId) && p.volume == volume }
	if i := slices.IndexFunc(o.firstPlacements, isOfSlot); i >= 0 && o.firstPlacements[i].host == host {
		return
	}
	o.firstPlacements = slices.DeleteFunc(o.firstPlacements, isOfSlot)
	o.firstPlacements = append(o.firstPlacements, o.newFirstPlacement(t, volume, host))
}

// newFirstPlacement describes a task's placement, with the data that its slot could have had instead.
func (o *Oracle) newFirstPlacement(t *api.Task, volume, host string) *firstPlacement {
	isOnHost := func(p *firstPlacement) bool { return p.isOn(volume, host) }
	first := &firstPlacement{
		slot: regularSlot(t.SlotId), volume: volume, host: host,
		opensCopy:         !slices.ContainsFunc(o.firstPlacements, isOnHost),
		hadWaitingReplica: o.hasWaitingReplica(t, volume),
		isExempt:          isGlobalSlot(t.SlotId), // only the copy on its own node counts
	}
	for _, d := range o.datasetsOf(volume) {
		if d.copy.Host == host {
			first.opensCopy = false
			if len(d.writes) > 0 || d.isClaimed {
				first.isExempt = true // it joins a copy that is in use on its host
			}
			continue
		}
		// With a copy for each node, the one that another service is using elsewhere isn't meant for this slot.
		belongsToItsNode := o.isPerNode(t, volume) && o.isMountedByOtherService(d, t.ServiceId)
		if d.isRequired() && !belongsToItsNode {
			first.passedOver = append(first.passedOver, d)
		}
	}
	return first
}

// hasWaitingReplica reports whether a replica of a task's service waits for a node, and has no copy of a volume.
func (o *Oracle) hasWaitingReplica(t *api.Task, volume string) bool {
	v := o.world.State.View()
	for _, other := range v.TasksOf(t.ServiceId) {
		if v.Slot(other.SlotId).GetGroup() != v.Slot(t.SlotId).GetGroup() {
			continue // a canary is not another replica, since it takes the place of a regular slot or is dropped
		}
		isWaiting := state.Wanted(other) && other.NodeId == "" && other.Wait != nil
		if isWaiting && o.datasetOfSlot(other.SlotId, volume) == nil {
			return true
		}
	}
	return false
}

// untieRenamedSlots handles a renamed service: if pg.1 is placed on the copy of db.1, which no longer uses it,
// db.1 loses its claim to the data. Should a later release bring db.1 back, it counts as a new slot.
func (o *Oracle) untieRenamedSlots(slot, volume, host string, playbook *api.StackSpec) {
	isPredecessor := func(other string) bool {
		if other == slot || !haveSameKey(other, slot) {
			return false
		}
		return !o.isDeclaredWith(other, volume) || o.awaitsRemoval(other, playbook)
	}
	for _, d := range o.datasetsOf(volume) {
		if d.copy.Host == host {
			d.slots = slices.DeleteFunc(d.slots, isPredecessor)
		}
	}
}

// awaitsRemoval reports whether a slot has no task, and a playbook no longer has its service. A renamed job stays
// declared like that until its release removes it.
func (o *Oracle) awaitsRemoval(slot string, playbook *api.StackSpec) bool {
	if playbook == nil || simulate.VersionOf(playbook, o.serviceOf(slot).GetName()) != "" {
		return false
	}
	return !slices.ContainsFunc(o.world.State.View().TasksIn(slot), state.Live)
}

// mayLeaveForHost reports whether a slot may leave its own data behind, because it was placed on another host.
func (o *Oracle) mayLeaveForHost(slot string, own *dataset, host string) bool {
	if own.copy.Host == host {
		return false
	}
	if len(own.writes) == 0 {
		return true // there is nothing to lose
	}
	// An operator chooses another copy: db was global on a and b, db.1 has got the copy on a, and a constraint names b.
	service, _, _ := strings.Cut(slot, ".")
	wasGlobalOnHost := o.datasetOfSlot(state.SlotID(service, host), own.volume) != nil
	return wasGlobalOnHost && o.isExcludedByConstraints(slot, own.copy.Host)
}

// isMountedByOtherService reports whether a running task of a different service has mounted a dataset. Removed services
// don't count.
func (o *Oracle) isMountedByOtherService(d *dataset, service string) bool {
	for task, uses := range o.world.Mounted() {
		isThere := slices.ContainsFunc(uses, func(u simulate.Use) bool { return u.Copy == d.copy })
		if svc := o.serviceOf(task); isThere && svc != nil && svc.Id != service {
			return true
		}
	}
	return false
}

// exemptPlacements stops judging the placements so far of some volumes, because an operator has changed who uses them.
func (o *Oracle) exemptPlacements(isAffected func(volume string) bool) {
	for _, first := range o.firstPlacements {
		if isAffected(first.volume) {
			first.isExempt = true
		}
	}
}
