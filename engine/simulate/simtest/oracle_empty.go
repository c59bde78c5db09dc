package simtest

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// The rule for a slot's first copy, as a user would state it: once the cluster is at rest, no slot has a copy that it
// began empty while a copy that had data then is used by nobody, or by a slot that it is declared to share the volume
// with. The oracle doesn't know which slot should have got which copy.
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
				o.checkOtherData(first, d)
			}
		}
	}
}

// isStillUsed reports whether the copy that a slot has begun is still used by its service. That may be under another
// number, if a canary has joined the slot and replaced it.
func (o *Oracle) isStillUsed(first *firstPlacement, own *dataset) bool {
	return slices.ContainsFunc(own.slots, func(slot string) bool {
		isReplica := isNumberedSlot(slot) && o.serviceOf(slot) == o.serviceOf(first.slot)
		return isReplica && o.isDeclaredWith(slot, first.volume)
	})
}

// checkOtherData fails if a slot that began empty should have got some other data of its volume instead.
func (o *Oracle) checkOtherData(first *firstPlacement, d *dataset) {
	isUsed := false
	for _, user := range d.slots {
		if !o.isDeclaredWith(user, d.volume) {
			continue
		}
		isUsed = true
		// By default, different services must share a copy, and replicas needn't. Only the slot that has opened the
		// second copy is to blame, and not those that have joined it.
		if first.opensCopy && o.mustShare(first.slot, user, d.volume) {
			o.failf("%s began empty on %s, but it shares %s with %s", first.slot, first.host, where(d.copy), user)
		}
	}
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
func (o *Oracle) isOutOfReach(slot string, d *dataset) bool {
	if !o.isExcludedByConstraints(slot, d.copy.Host) {
		return false
	}
	svc := o.serviceOf(slot)
	nextTask := &api.Task{ServiceId: svc.Id, Version: svc.Version}
	// Each node has its own copy if the playbook says so, or if no node fits all the services that aren't global.
	return o.isPerNode(nextTask, d.volume) || o.lacksCommonNode(svc.Stack)
}
