package rollout

import (
	"cmp"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
	"orch/internal/span"
)

// A wait for health judges each of its slots by the slot's task of the target version. The slot has failed if such a
// task has ended unexpectedly, or wasn't ready in time. It is done once the task has served for the op's duration.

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

// examineSlot judges one slot of a wait. Only tasks that were created since failuresSince count as failed, and no
// timeout starts before waitsSince.
func (s *step) examineSlot(op *api.Op, id string, failuresSince, waitsSince time.Time) slotHealth {
	slot := s.view.Slot(id)
	if state.SlotRoleOf(slot).IsRemoved() {
		return slotHealth{verdict: slotDone} // the service was scaled down, or another slot has replaced it
	}
	// A task that only autoscaling wants, and that never had room, fails no rollout. Otherwise a full cluster under
	// load would roll back the fix for that load.
	if s.svc.Spec.Autoscale != nil && state.IsRegular(slot) && s.view.IsExcess(s.svc, s.view.TasksIn(id)) {
		return slotHealth{verdict: slotDone}
	}
	if why := s.failure(slot, failuresSince); why != "" {
		return slotHealth{verdict: slotFailed, why: why}
	}
	t := s.wantedTask(id, s.target())
	if t == nil && s.hasCompleted(id) {
		return slotHealth{verdict: slotDone}
	}
	if s.isLeftOut(slot) {
		return slotHealth{verdict: slotDone}
	}
	if s.isStranded(id, t) {
		if s.isDataOutOfReach() {
			return s.notReady(state.Latest(s.view.TasksIn(id)), time.Time{})
		}
		return slotHealth{verdict: slotDone}
	}
	if !state.IsServingReachable(t) {
		if absence := s.absenceOf(slot); absence != nil && t == nil {
			return s.examineAbsent(op, absence, waitsSince)
		}
		return s.examineUnready(op, slot, t, waitsSince)
	}
	if healthyAt := s.healthyAt(op, t); s.now.Before(healthyAt) {
		return slotHealth{verdict: slotWaiting, until: healthyAt}
	}
	return slotHealth{verdict: slotDone}
}

// healthyAt returns when a task that serves has done so for the duration of a wait.
func (s *step) healthyAt(op *api.Op, t *api.Task) time.Time {
	return s.endOfDuration(op, span.Later(state.ReadySince(t, s.now), s.admittedAt()))
}

// examineUnready decides whether a task that isn't ready has run out of time. t is nil if it doesn't exist yet.
func (s *step) examineUnready(op *api.Op, slot *api.Slot, t *api.Task, waitsSince time.Time) slotHealth {
	if t.GetStatus().GetHostFaultSince() != nil {
		return s.examineHostFault(t)
	}
	because := s.because(t)
	if t == nil {
		because = cmp.Or(s.becauseOfStop(slot), because)
	}
	if s.isTimeoutSuspended(t) {
		return slotHealth{verdict: slotWaiting, why: "isn't ready" + because}
	}
	if deadline := s.readyDeadline(op, t, s.timeoutStart(op, t, waitsSince)); s.now.Before(deadline) {
		return slotHealth{verdict: slotWaiting, why: "isn't ready" + because, until: deadline}
	}
	why := "wasn't ready in time" + because
	switch isCompose := s.rollout.To.GetComposeProject() != ""; {
	case state.IsUnready(t) && AwaitsPorts(t, s.targetSpec()):
		option := "health = health.none()"
		if isCompose {
			option = "healthcheck: {disable: true}"
		}
		why += " (the task before it did; if the port only opens on demand, set " + option + ")"
	case state.IsUnready(t) && isCompose:
		why += UnlikeCompose
	}
	return slotHealth{verdict: slotFailed, why: why}
}

// AwaitsPorts reports whether a task's ports stand in for its health check.
func AwaitsPorts(t *api.Task, declared *api.ServiceSpec) bool {
	return len(t.AwaitedPorts) > 0 && declared.GetTask().GetHealth() == nil && t.Status.GetImageHealth() == nil
}

// examineAbsent is like examineUnready for a slot that gets no task until its node returns.
func (s *step) examineAbsent(op *api.Op, absence *presence.Absence, waitsSince time.Time) slotHealth {
	if deadline := s.readyDeadline(op, nil, waitsSince); s.now.Before(deadline) {
		return slotHealth{verdict: slotWaiting, why: "isn't ready: " + absence.String(), until: deadline}
	}
	return slotHealth{verdict: slotFailed, why: "wasn't ready in time: " + absence.String()}
}

// UnlikeCompose follows the reason why a task from a Compose file runs, but doesn't become ready.
const UnlikeCompose = " (unlike Compose, orch needs the health check to pass before it completes a release or serves " +
	"a route: fix the check, or set healthcheck: {disable: true})"

func (s *step) notReady(t *api.Task, until time.Time) slotHealth {
	return slotHealth{verdict: slotWaiting, why: "isn't ready" + s.because(t), until: until}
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
	case t.Hold && t.HoldWhy != "" && t.Status.GetHostFaultSince() == nil:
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
