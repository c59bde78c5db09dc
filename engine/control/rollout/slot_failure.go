package rollout

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// failureWindows returns for each slot of a wait, by id, since when its tasks must have been created to count as
// failed. That is usually the start of the op that replaced the slot, as a task can fail before the wait begins.
func (s *step) failureWindows(op *api.Op) map[string]time.Time {
	if IsConfirmation(op) { // it covers the tasks that haven't run for its duration yet
		return withDefault(map[string]time.Time{}, op.Slots, op.BegunAt.AsTime().Add(-op.Duration.AsDuration()))
	}
	// A trial waits for its first task again and again, and must see it fail after later ones have started.
	if state.IsOnTrial(s.rollout) {
		return withDefault(map[string]time.Time{}, op.Slots, time.Time{})
	}
	// For a slot that was awaited before, the window starts with the latest batch. So after "replace A, wait for A,
	// replace B", a wait for both doesn't count a failure again that the first wait has tolerated.
	return withDefault(s.unawaitedStarts(op), op.Slots, s.lastStartBefore(op))
}

// withDefault adds a time for each of the slots that has none.
func withDefault(times map[string]time.Time, slots []string, at time.Time) map[string]time.Time {
	for _, id := range slots {
		if _, has := times[id]; !has {
			times[id] = at
		}
	}
	return times
}

// unawaitedStarts returns when the slots of a wait were replaced or added, by id, unless another wait has covered them
// since. Their failures count from then on: after "replace A, pause, replace B", a wait for both must see that A has
// failed during the pause.
func (s *step) unawaitedStarts(op *api.Op) map[string]time.Time {
	startedAt := map[string]time.Time{}
	searching := map[string]bool{}
	for _, id := range op.Slots {
		searching[id] = true
	}
	for _, earlier := range slices.Backward(s.rollout.Journal) {
		if earlier.Seq >= op.Seq {
			continue
		}
		// The ops before the beginning of a rollback were about another version.
		if len(searching) == 0 || earlier.Kind == api.OpBegin {
			break
		}
		for _, id := range earlier.Slots {
			if !searching[id] {
				continue
			}
			switch earlier.Kind {
			case api.OpReplace:
				startedAt[id] = earlier.BegunAt.AsTime()
				delete(searching, id)
			case api.OpSurge: // a surge that grows also lists its older slots, so the search goes on
				startedAt[id] = earlier.BegunAt.AsTime()
			case api.OpWaitHealthy, api.OpDrop: // what happened before was judged, or belongs to a dropped slot
				delete(searching, id)
			default: // starts and awaits no task of a slot
			}
		}
	}
	return startedAt
}

// lastStartBefore returns when tasks were last replaced or added before an op, or else when the op began.
func (s *step) lastStartBefore(op *api.Op) time.Time {
	for _, earlier := range slices.Backward(s.rollout.Journal) {
		startedTasks := earlier.Kind == api.OpReplace || earlier.Kind == api.OpSurge
		if startedTasks && earlier.Seq < op.Seq {
			return earlier.BegunAt.AsTime()
		}
	}
	return op.BegunAt.AsTime()
}

// failure returns how one of this rollout's tasks in the slot has failed, or "". It ignores tasks that were created
// before since. A lost node isn't the version's failure.
func (s *step) failure(slot *api.Slot, since time.Time) string {
	for _, t := range s.view.TasksIn(slot.Id) {
		// An operator's rollback also waits for slots that had the target version already, as from an earlier rollback
		// that didn't finish. It hasn't set their version, so their tasks don't have its id, but their failures count.
		isInherited := IsRevert(s.rollout) && !HasSetVersionOf(s.rollout, slot)
		isOurs := t.RolloutId == s.generationID() || isInherited // that id changes when the rollout is restarted
		if t.Version != s.target() || !isOurs || t.CreatedAt.AsTime().Before(since) {
			continue
		}
		switch t.Status.GetState() {
		case api.TaskState_TASK_STATE_COMPLETE:
			if !s.mayComplete() {
				return "ended by itself: " + cmp.Or(t.Status.Message, "exited with code 0")
			}
			// A server that quits at once must not take the place of one that works.
			isPredecessor := func(old *api.Task) bool { return old.Version != t.Version && state.Wanted(old) }
			if slices.ContainsFunc(s.view.TasksIn(slot.Id), isPredecessor) {
				return "exited with code 0, but the task that it replaces still runs; if it is meant to exit, " +
					"update it stop-first"
			}
		case api.TaskState_TASK_STATE_FAILED:
			return "failed: " + howFailed(t)
		}
	}
	return ""
}
