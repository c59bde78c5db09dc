package simtest

import (
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// A task and its replacement must not write at the same time. On one copy, they would corrupt it, unless the mount is
// declared as shared. On two copies, the data would split. The replacement is usually in the same slot, but may be in
// another one after its service was renamed or has changed its mode.

// writer is a task that mounts a copy writable.
type writer struct {
	task string
	simulate.Use
}

// slot returns the id of the writer's slot. That may be a twin: web.2+ runs beside web.2, on the same data.
func (w writer) slot() string {
	slot, _, _ := strings.Cut(w.task, "#")
	return slot
}

// sharesSlotWith reports whether the writer and a task are in the same slot, or in a slot and its twin.
func (w writer) sharesSlotWith(t *api.Task) bool {
	return regularSlot(w.slot()) == regularSlot(t.SlotId)
}

// checkOtherWriters checks that a task doesn't start to write while one that it replaces still does.
func (o *Oracle) checkOtherWriters(t *api.Task, u simulate.Use) {
	if u.ReadOnly || IsTemporary(u.ID) { // a temporary volume may lose its data
		return
	}
	for _, other := range o.writersOf(u.ID) {
		if other.task == t.Id || o.history(other.Copy).isGivenUp { // an operator has accepted the loss of its writes
			continue
		}
		var conflicts bool
		if other.Copy == u.Copy {
			conflicts = o.corruptsCopy(t, u, other)
		} else {
			conflicts = o.splitsData(t, other)
		}
		if conflicts {
			o.failf("%s starts to write to %s, while %s writes to %s",
				t.Id, where(u.Copy), other.task, where(other.Copy))
		}
	}
}

// writersOf returns the tasks that may write to any copy of a volume.
func (o *Oracle) writersOf(volume string) (writers []writer) {
	for task, uses := range o.world.Mounted() {
		for _, u := range uses {
			if u.ID == volume && !u.ReadOnly {
				writers = append(writers, writer{task, u})
			}
		}
	}
	return writers
}

// corruptsCopy reports whether a task must not join another writer on the same copy.
func (o *Oracle) corruptsCopy(t *api.Task, u simulate.Use, other writer) bool {
	if u.Shared {
		return false // the task's version tolerates other writers
	}
	// A release adds `shared`, and starts a surge beside the old version. If an old task restarts meanwhile, its own
	// mount isn't shared, but the release lets both versions write.
	if other.Shared && o.mayBeInSurgeOf(t, other) {
		return false
	}
	return other.sharesSlotWith(t) || o.replacesAcrossSlots(t, o.world.State.View().Task(other.task))
}

// splitsData reports whether a task starts on one copy while an earlier task of its slot writes to another one.
func (o *Oracle) splitsData(t *api.Task, other writer) bool {
	if !other.sharesSlotWith(t) {
		return false
	}
	// An operator has adopted another copy for the replicas, and so has left the old one to the global service on its
	// node (leaveToGlobalServices). A replica's last writes to the old copy no longer count.
	if o.history(other.Copy).isLeftToGlobalServices && isNumberedSlot(t.SlotId) {
		return false
	}
	if len(other.Copy.Writes) == 0 {
		return true // a slot may leave an empty copy, but not while its earlier task can still write to it
	}
	// The slot has no dataset if it was allowed to leave its data, as when an operator's constraint has chosen another
	// copy (mayLeaveForHost).
	return o.datasetOfSlot(regularSlot(t.SlotId), other.ID) != nil
}

// mayBeInSurgeOf reports whether a writer is in a surge of the current rollout of a task's service, or may have been
// when the task was placed.
func (o *Oracle) mayBeInSurgeOf(t *api.Task, other writer) bool {
	// If a release has begun or turned back since t was placed, a twin's row may no longer show the surge.
	if _, isTwin := state.TwinOf(other.slot()); isTwin && !o.isPlacedByCurrentPlaybook[t.Id] {
		return true
	}
	v := o.world.State.View()
	slot := v.Slot(other.slot())
	if !state.SlotRoleOf(slot).InSurge() {
		return false
	}
	rollout := v.Service(t.ServiceId).GetRolloutId()
	isOfLaterGeneration := strings.HasPrefix(slot.RolloutId, rollout+"/") // as in app/web~1/2, after a resume
	return slot.RolloutId == rollout || isOfLaterGeneration
}

// replacesAcrossSlots reports whether a task has been placed for a release that removes the service of another one, or
// changes its mode. Replicas, and services that are declared together, may write to the same copy.
func (o *Oracle) replacesAcrossSlots(t, other *api.Task) bool {
	if other == nil {
		return false // the engine has deleted the other task, so it can't wait for it
	}
	if !o.isPlacedByCurrentPlaybook[t.Id] {
		return false // the two may have been declared together when t was placed
	}
	if other.ServiceId != t.ServiceId {
		return o.world.State.View().Service(other.ServiceId).GetRemoved()
	}
	isJob := func(t *api.Task) bool { return t.Run > 0 }
	return isGlobalSlot(t.SlotId) != isGlobalSlot(other.SlotId) || isJob(t) != isJob(other)
}
