package rollout

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A wait for health judges each of its slots by the slot's task of the target version. The slot has failed if such a
// task has ended unexpectedly, or wasn't ready in time. It is done once the task has served for the op's duration.
//
// An operator's rollback (Rollout.Plain) is more patient, because its failure would bring the bad version back. So it
// doesn't blame the earlier version for a node that is down, or for a dependency that isn't ready.

// slotVerdict is what a wait for health concludes about one slot.
type slotVerdict int

const (
	slotDone slotVerdict = iota // it is healthy, or needn't be waited for
	slotWaiting
	slotFailed
)

// slotHealth is a verdict with its reason.
type slotHealth struct {
	verdict slotVerdict
	why     string    // continues a sentence that starts with the slot's name
	until   time.Time // for slotWaiting: when the verdict changes without an event; zero: never
}

// examineSlot judges one slot of a wait.
//
// Only tasks that were created since failuresSince count as failed. That is usually the start of the op that replaced
// the slots, as a task can fail before the wait begins. No timeout starts before waitsSince, which is the start of the
// wait. An operator's rollback advances it when a task becomes ready or a slot's node changes its status.
func (s *step) examineSlot(op *api.Op, id string, failuresSince, waitsSince time.Time) slotHealth {
	slot := s.view.Slot(id)
	if state.SlotRoleOf(slot).IsRemoved() {
		return slotHealth{verdict: slotDone} // the service was scaled down, or another slot has replaced it
	}
	// A task that only autoscaling wants, and that never had room, fails no rollout. Otherwise a full cluster under
	// load would roll back the fix for that load.
	if s.svc.Spec.Autoscale != nil && state.Declared(slot) && s.view.IsExcess(s.svc, s.view.TasksIn(id)) {
		return slotHealth{verdict: slotDone}
	}
	if why := s.failure(slot, failuresSince); why != "" {
		return slotHealth{verdict: slotFailed, why: why}
	}
	t := s.wantedTask(id, s.target())
	if t == nil && s.hasCompleted(id) {
		return slotHealth{verdict: slotDone}
	}
	// Only an operator's rollback has stranded slots, which have nowhere to run, and it skips them. But if the service
	// has data and all of its slots are stranded, it waits: only a start shows whether the earlier version accepts that
	// data.
	if s.isStranded(id, t) {
		if s.isDataOutOfReach() {
			return s.notReady(state.Latest(s.view.TasksIn(id)), time.Time{})
		}
		return slotHealth{verdict: slotDone}
	}
	if !state.IsServingReachable(t) {
		return s.examineUnready(op, t, waitsSince)
	}
	if healthyAt := s.endOfDuration(op, state.ReadySince(t, s.now)); s.now.Before(healthyAt) {
		return slotHealth{verdict: slotWaiting, until: healthyAt}
	}
	return slotHealth{verdict: slotDone}
}

// examineUnready decides whether a task that isn't ready has run out of time. t is nil if it doesn't exist yet.
func (s *step) examineUnready(op *api.Op, t *api.Task, waitsSince time.Time) slotHealth {
	if t.GetStatus().GetHostFaultSince() != nil {
		return s.examineHostFault(t)
	}
	if s.isTimeoutSuspended(t) {
		return s.notReady(t, time.Time{})
	}
	if deadline := s.readyDeadline(op, t, s.timeoutStart(t, waitsSince)); s.now.Before(deadline) {
		return s.notReady(t, deadline)
	}
	why := "wasn't ready in time" + s.because(t)
	if s.rollout.To.GetComposeProject() != "" && state.IsUnready(t) {
		why += UnlikeCompose
	}
	return slotHealth{verdict: slotFailed, why: why}
}

// UnlikeCompose follows the reason why a task from a Compose file runs, but doesn't become ready.
const UnlikeCompose = " (unlike Compose, orch needs the health check to pass before it completes a release or serves " +
	"a route: fix the check, or set healthcheck: {disable: true})"

func (s *step) notReady(t *api.Task, until time.Time) slotHealth {
	return slotHealth{verdict: slotWaiting, why: "isn't ready" + s.because(t), until: until}
}

// isTimeoutSuspended reports whether only the rollout's deadline limits the wait for a task, which may be nil.
func (s *step) isTimeoutSuspended(t *api.Task) bool {
	// In an operator's rollback, a dependency that isn't ready is no reason to return to the bad version.
	if s.rollout.Plain && phrase.IsAboutDependency(t.GetWait().GetReasonPhrase()) {
		return true
	}
	status := t.GetStatus()
	// How long a pull takes says nothing about the version.
	isPullingImage := status.GetState() == api.TaskState_TASK_STATE_PREPARING && status.PreparedAt == nil
	return isPullingImage
}

// timeoutStart returns when the timeout of a task, which may be nil, has started: at its last progress towards running,
// but not before waitsSince.
func (s *step) timeoutStart(t *api.Task, waitsSince time.Time) time.Time {
	status := t.GetStatus()
	isAssigned := status.GetState() == api.TaskState_TASK_STATE_ASSIGNED
	switch {
	case s.rollout.Plain && isAssigned && status.StateSince.AsTime().After(waitsSince):
		// The task may have waited for a dependency until then, which only suspends the timeout in an operator's
		// rollback. Later states don't need this: the timeout is suspended again until the task is prepared, and then
		// one of the next cases applies.
		return status.StateSince.AsTime()
	case status.GetStartedAt() != nil:
		return span.Later(waitsSince, status.StartedAt.AsTime())
	case status.GetPreparedAt() != nil:
		return span.Later(waitsSince, status.PreparedAt.AsTime())
	}
	return waitsSince
}

// failure returns how one of this rollout's tasks in the slot has failed, or "". It ignores tasks that were created
// before since. A lost node isn't the version's failure.
func (s *step) failure(slot *api.Slot, since time.Time) string {
	for _, t := range s.view.TasksIn(slot.Id) {
		// An operator's rollback also waits for slots that had the target version already, as from an earlier rollback
		// that didn't finish. It hasn't set their version, so their tasks don't have its id, but their failures count.
		isInherited := s.rollout.Plain && !s.hasSetVersionOf(slot)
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

// mayComplete reports whether tasks are expected to end with exit code 0.
func (s *step) mayComplete() bool {
	c := s.svc.Spec.Restart.GetCondition()
	return c == api.RestartOnFailure || c == api.RestartNone
}

// hasCompleted reports whether the slot's newest task has completed, as expected.
func (s *step) hasCompleted(slot string) bool {
	newest := state.Latest(s.view.TasksIn(slot))
	return s.mayComplete() && newest.GetVersion() == s.target() &&
		newest.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE
}

// because returns why a task isn't ready, as the end of a sentence that starts with ": ", or "". t may be nil.
func (s *step) because(t *api.Task) string {
	t = phrase.Worded(t)
	switch {
	case t == nil:
		return ": its new task hasn't been created yet"
	case t.Wait != nil:
		return ": " + t.Wait.Reason
	case t.Hold && t.HoldWhy != "":
		return ": it starts once the task before it has stopped, since " + t.HoldWhy
	case t.Hold && t.Status.GetPreparedAt() != nil:
		for _, old := range s.view.TasksIn(t.SlotId) {
			if state.Wanted(old) && old.Wait != nil {
				return ": the task before it keeps running: " + phrase.Reason(old.Wait)
			}
		}
		return ": it starts once the task before it has stopped"
	case t.Status.GetMessage() != "":
		return ": " + t.Status.Message
	}
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_ASSIGNED:
		return ": its node hasn't accepted it yet"
	case api.TaskState_TASK_STATE_PREPARING:
		return ": it is still being prepared"
	case api.TaskState_TASK_STATE_STARTING:
		return ": it is still starting"
	}
	return ""
}
