package simtest

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// The rule for a slot's first copy, as a user would state it: once the cluster is at rest, no slot has a copy that it
// began empty while a copy that had data then is used by nobody, or by a slot that it is declared to share the volume
// with. The oracle doesn't know which slot should have got which copy.
//
// For example, a release renames the service db to pg. If pg.1 starts empty on node b while the data of db.1 lies
// unused on node a, that is a mistake. It can't be judged at once, because another slot may still take the data. So
// placed records a beginning, with the data that was passed over, and CheckAtRest judges it later.
//
// In this file, id is the id of a volume. A numbered slot is a replica such as db.1, as opposed to a global slot
// such as db.a, which is named after its host.
//
// A dataset is the data in one copy, with the slots that have had it. It matters if it has writes that must not be
// lost. Such a slot only "uses" it while it is still declared with the volume, whether or not it has a task.

// beginning is the first placement of a slot on a host, for one of its volumes.
type beginning struct {
	slot, id, host string
	passedOver     []*dataset // was on other hosts then
	opensCopy      bool       // the host had no copy, and no other slot had begun there
	// leftToReplica is set if another replica without a copy was waiting. The data may have been kept for that one.
	leftToReplica bool
	// isExcused is set if the slot didn't start empty, or once an operator has changed who uses what, for example by
	// another release. A copy that is unused after that says nothing about the choice.
	isExcused bool
}

func (b *beginning) isOn(id, host string) bool { return b.id == id && b.host == host }

// placed notes that a task has got its node.
func (o *Oracle) placed(t *api.Task) {
	v := o.world.State.View()
	// These two are for the checks at its start, by when the playbook may have changed. The task is fresh until a
	// release begins, turns back or removes a service.
	o.isFresh[t.Id] = true
	o.placedWith[t.Id] = o.mountsOf(t, v.Version(t.ServiceId, t.Version).GetTask())
	if t.Operation != "" || t.Console != nil {
		return // it goes where its operation or its service has the data
	}
	slot, _ := state.TwinOf(t.SlotId) // the twin web.2+ counts as web.2
	for _, id := range o.placedWith[t.Id] {
		b := &beginning{slot: slot, id: id, host: v.Node(t.NodeId).GetName()}
		// Both calls may take data from a slot, so they come before dataOf.
		if isNumberedSlot(slot) {
			o.succeedRenamedSlots(b, o.playbookOf(t))
			o.leaveDispensableCopy(b)
		}
		if o.dataOf(slot, id) != nil {
			continue // checkData judges a slot that has had data
		}
		// The slot may have been placed before without ever starting. Only its latest host counts.
		earlier := o.beginningOf(slot, id)
		if earlier != nil && earlier.host == b.host {
			continue
		}
		o.beginnings = slices.DeleteFunc(o.beginnings, func(other *beginning) bool { return other == earlier })
		o.begin(b, t)
	}
}

// beginningOf returns the beginning of a slot for a volume, or nil.
func (o *Oracle) beginningOf(slot, id string) *beginning {
	for _, b := range o.beginnings {
		if b.slot == slot && b.id == id {
			return b
		}
	}
	return nil
}

// begin records a beginning, with what its slot could have had instead.
func (o *Oracle) begin(b *beginning, t *api.Task) {
	b.isExcused = isGlobalSlot(b.slot) // only the copy on its own node counts
	b.leftToReplica = o.hasWaitingReplica(t, b.id)
	b.opensCopy = !slices.ContainsFunc(o.beginnings, func(other *beginning) bool { return other.isOn(b.id, b.host) })
	for _, d := range o.setsOf(b.id) {
		if d.copy.Host == b.host {
			b.opensCopy = false
			if len(d.writes) > 0 || d.established { // established: a writer has started on it, or an operator chose it
				b.isExcused = true // it joins a copy that is in use on its host
			}
			continue
		}
		// With a copy for each node, the one that another service is using elsewhere isn't meant for this slot.
		belongsToItsNode := o.isPerNode(t, b.id) && o.servesAnother(d, t.ServiceId)
		if d.matters() && !belongsToItsNode {
			b.passedOver = append(b.passedOver, d)
		}
	}
	o.beginnings = append(o.beginnings, b)
}

// hasWaitingReplica reports whether a replica of a task's service waits for a node, and has no copy of a volume.
func (o *Oracle) hasWaitingReplica(t *api.Task, id string) bool {
	v := o.world.State.View()
	for _, other := range v.TasksOf(t.ServiceId) {
		if v.Slot(other.SlotId).GetGroup() != v.Slot(t.SlotId).GetGroup() {
			continue // a canary is not another replica, since it takes the place of a regular slot or is dropped
		}
		isWaiting := state.Wanted(other) && other.NodeId == "" && other.Wait != nil
		if isWaiting && o.dataOf(other.SlotId, id) == nil {
			return true
		}
	}
	return false
}

// succeedRenamedSlots handles a renamed service: if pg.1 is placed on the copy of db.1, which no longer uses it, db.1
// loses its claim to the data. Should a later release bring db.1 back, it counts as a new slot.
func (o *Oracle) succeedRenamedSlots(b *beginning, playbook *api.StackSpec) {
	isPredecessor := func(slot string) bool {
		if slot == b.slot || !haveSameKey(slot, b.slot) {
			return false
		}
		return !o.uses(slot, b.id) || o.awaitsRemoval(slot, playbook)
	}
	for _, d := range o.setsOf(b.id) {
		if d.copy.Host == b.host {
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

// leaveDispensableCopy lets a slot count as new if it may leave its copy on another host. Either that copy is empty, or
// the operator's constraints choose the one that the service has used while it was global.
func (o *Oracle) leaveDispensableCopy(b *beginning) {
	own := o.dataOf(b.slot, b.id)
	if own == nil || own.copy.Host == b.host {
		return
	}
	service, _, _ := strings.Cut(b.slot, ".")
	wasGlobalHere := o.dataOf(state.SlotID(service, b.host), b.id) != nil
	isChosenByConstraint := wasGlobalHere && o.isRuledOut(b.slot, own.copy.Host)
	if len(own.writes) == 0 || isChosenByConstraint {
		own.dropSlot(b.slot)
	}
}

// servesAnother reports whether a running task of a different service has mounted a dataset. Removed services don't
// count.
func (o *Oracle) servesAnother(d *dataset, service string) bool {
	for task, uses := range o.world.Mounted() {
		isThere := slices.ContainsFunc(uses, func(u simulate.Use) bool { return u.Copy == d.copy })
		if svc := o.serviceOf(task); isThere && svc != nil && svc.Id != service {
			return true
		}
	}
	return false
}

// excuse notes that an operator has changed who uses the volumes whose ids have a prefix.
func (o *Oracle) excuse(prefix string) {
	for _, b := range o.beginnings {
		if strings.HasPrefix(b.id, prefix) {
			b.isExcused = true
		}
	}
}

// CheckAtRest checks the first copies of slots. Call it whenever the cluster has nothing to do.
func (o *Oracle) CheckAtRest() {
	for _, b := range o.beginnings {
		if b.isExcused || IsTemporary(b.id) { // a temporary volume may always start empty
			continue
		}
		own := o.dataOf(b.slot, b.id) // nil until a task has started
		if own == nil || !o.isStillUsed(b, own) || !o.isAtRest(b.id) {
			continue
		}
		for _, d := range o.setsOf(b.id) {
			if d != own {
				o.checkOtherData(b, d)
			}
		}
	}
}

// isStillUsed reports whether the copy that a slot has begun is still used by its service. That may be under another
// number, if a canary has joined the slot and replaced it.
func (o *Oracle) isStillUsed(b *beginning, own *dataset) bool {
	return slices.ContainsFunc(own.slots, func(slot string) bool {
		return isNumberedSlot(slot) && o.serviceOf(slot) == o.serviceOf(b.slot) && o.uses(slot, b.id)
	})
}

// checkOtherData fails if a slot that began empty should have got some other data of its volume instead.
func (o *Oracle) checkOtherData(b *beginning, d *dataset) {
	isUsed := false
	for _, user := range d.slots {
		if !o.uses(user, d.id) {
			continue
		}
		isUsed = true
		// By default, different services must share a copy, and replicas needn't. Only the slot that has opened the
		// second copy is to blame, and not those that have joined it.
		if b.opensCopy && o.mustShare(b.slot, user, d.id) {
			o.failf("%s began empty on %s, but it shares %s with %s", b.slot, b.host, where(d.copy), user)
		}
	}
	if isUsed || !d.matters() || !slices.Contains(b.passedOver, d) {
		return
	}
	if b.leftToReplica || o.isOutOfReach(b.slot, d) {
		return
	}
	o.failf("%s began empty on %s, and nobody uses the data of %s", b.slot, b.host, where(d.copy))
}

// isAtRest reports whether the stack of a volume runs, has no release in progress, and no task that starts or stops.
func (o *Oracle) isAtRest(id string) bool {
	v := o.world.State.View()
	stack, _, _ := strings.Cut(id, "/")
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
	if !o.isRuledOut(slot, d.copy.Host) {
		return false
	}
	svc := o.serviceOf(slot)
	nextTask := &api.Task{ServiceId: svc.Id, Version: svc.Version}
	// Each node has its own copy if the playbook says so, or if no node fits all the services that aren't global.
	return o.isPerNode(nextTask, d.id) || o.lacksCommonNode(svc.Stack)
}
