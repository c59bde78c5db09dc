package simtest

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// Two rules hold for a slot that began with an empty copy, once the cluster is at rest:
//   - It hasn't opened a second copy of a volume that it must share with another slot (checkNotSplit).
//   - No data that it could have had instead is left unused (checkNotLeftBehind).
//
// The oracle doesn't know which slot should have got which copy. Global slots aren't judged, as they can only use the
// copy on their node. A twin is judged as its regular slot. firstPlacement.isExempt has the other exemptions.
//
// For example, a release renames the service db to pg. If pg.1 starts empty on node b while the data of db.1 lies
// unused on node a, that is a mistake. It can't be judged at once, because another slot may still take the data. So
// notePlacement records a firstPlacement, with the data that was passed over, and CheckAtRest judges it later.

// CheckAtRest checks the first copies of slots. Call it whenever the cluster has nothing to do.
func (o *Oracle) CheckAtRest() {
	for _, first := range o.firstPlacements {
		if first.isExempt || IsTemporary(first.volume) { // a temporary volume may always start empty
			continue
		}
		own := o.datasetOfSlot(first.slot, first.volume) // nil until a task has started
		if own == nil || !o.isStillUsed(first, own) || !o.isAtRest(first.volume) {
			continue
		}
		for _, d := range o.datasetsOf(first.volume) {
			if d != own {
				o.checkNotSplit(first, d)
				o.checkNotLeftBehind(first, d)
			}
		}
	}
}

// isStillUsed reports whether the copy that a slot has begun is still used by its service. That may be under another
// number, if a canary has joined the slot and replaced it.
func (o *Oracle) isStillUsed(first *firstPlacement, own *dataset) bool {
	return slices.ContainsFunc(own.slots, func(slot string) bool {
		isReplica := !isGlobalSlot(slot) && o.serviceOf(slot) == o.serviceOf(first.slot)
		return isReplica && o.isDeclaredWith(slot, first.volume)
	})
}

// checkNotSplit fails if a slot has opened its own copy, although it must share one with a user of d. It doesn't matter
// whether d had data then: two services that both start empty on different nodes never see each other's writes.
func (o *Oracle) checkNotSplit(first *firstPlacement, d *dataset) {
	if !first.opensCopy {
		return // it has only joined the second copy, so the slot that opened it is to blame
	}
	for _, user := range d.slots {
		if o.isDeclaredWith(user, d.volume) && o.mustShare(first.slot, user, d.volume) {
			o.failf("%s began empty on %s, but it shares %s with %s", first.slot, first.host, where(d.copy), user)
		}
	}
}

// checkNotLeftBehind fails if nobody uses d, although a slot that began empty could have had it.
func (o *Oracle) checkNotLeftBehind(first *firstPlacement, d *dataset) {
	isUsed := slices.ContainsFunc(d.slots, func(user string) bool { return o.isDeclaredWith(user, d.volume) })
	if isUsed || !d.isRequired() {
		return
	}
	if !slices.Contains(first.passedOver, d) || o.isOutOfReach(first.slot, d) {
		return // the slot couldn't have had this data
	}
	if first.hadWaitingReplica {
		return // the data may have been kept for that replica
	}
	o.failf("%s began empty on %s, and nobody uses the data of %s", first.slot, first.host, where(d.copy))
}

// isAtRest reports whether the stack of a volume runs, has no release in progress, and no task that starts or stops.
func (o *Oracle) isAtRest(volume string) bool {
	v := o.world.State.View()
	stack, _, _ := strings.Cut(volume, "/")
	if v.Stack(stack).GetStopped() || v.Underway(stack) != nil {
		return false
	}
	for _, t := range v.Tasks() {
		startsOrStops := t.Status.GetStartedAt() == nil || !state.Wanted(t)
		if path.Dir(t.Id) == stack && state.Live(t) && startsOrStops {
			return false
		}
	}
	return true
}

// isOutOfReach reports whether each node has its own copy of some data, and a slot may not run on the node of this one.
// Constraints alone are no excuse: a slot that they keep away from its data has to wait instead of starting empty.
func (o *Oracle) isOutOfReach(slot string, d *dataset) bool {
	if !o.isExcludedByConstraints(slot, d.copy.Host) {
		return false
	}
	svc := o.serviceOf(slot)
	nextTask := &api.Task{ServiceId: svc.Id, Version: svc.Version}
	// Each node has its own copy if the playbook says so, or if no node fits all the services that aren't global. The
	// latter errs toward excusing the slot, as it also counts the stack's services that don't mount this volume.
	return o.isPerNode(nextTask, d.volume) || o.lacksCommonNode(svc.Stack)
}
