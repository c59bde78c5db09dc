package web

import (
	"slices"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// The badges of stacks, services and tasks. All views use these, so that a state looks the same everywhere.

var (
	unplaced       = badge{"can't be placed", bad}
	awaitsOperator = badge{"waiting", warn}
)

// stackBadge returns the state of a stack, or of its worst service if that is worse and needs a person. A job only
// counts while the release waits for it, which is never the case for a scheduled one.
func (s *clusterState) stackBadge(st *api.StackStatus) badge {
	text, _ := render.StackState(st)
	if st.Outcome == api.OutcomePaused || st.Outcome == api.OutcomeNeedsOperator {
		text = st.Outcome
	}
	if a := status.AftermathOf(st); a != nil && a.Healthy && render.IsRestored(st) {
		text = api.ServiceRunning
	}
	if text == api.ServiceRunning && isStackAsleep(st) {
		text = api.ServiceAsleep
	}
	worst := badgeOf(text)
	for _, svc := range st.Services {
		if svc.Mode == api.ModeJob && svc.Converged {
			continue
		}
		b := s.serviceBadge(st.Stack, svc)
		if b.Tone.needsAttention() && urgency(b.Tone) < urgency(worst.Tone) {
			worst = b
		}
	}
	return worst
}

// isStackAsleep reports whether some services of a stack are asleep, and no others run.
func isStackAsleep(st *api.StackStatus) bool {
	return slices.ContainsFunc(st.Services, render.IsAsleep) &&
		!slices.ContainsFunc(st.Services, func(svc *api.ServiceStatus) bool { return svc.Running+svc.Ready > 0 })
}

// serviceBadge returns the state of a service. One that the API calls in progress may not get on without a person.
func (s *clusterState) serviceBadge(stack string, svc *api.ServiceStatus) badge {
	b, id := badgeOf(svc.State), spec.ServiceID(stack, svc.Name)
	if hasRecovered(svc) && svc.Want > 0 {
		b = badgeOf(api.ServiceRunning)
	}
	fitsNowhere := func(t *api.Task) bool {
		awaitsNode := t.NodeId == "" && t.Wait != nil
		return awaitsNode && t.ServiceId == id && state.Wanted(t)
	}
	isLost := func(t *api.Task) bool { return t.ServiceId == id && t.Unreachable && state.Wanted(t) }
	isDown := svc.Mode != api.ModeJob && svc.Want > 0 && svc.Ready == 0
	switch {
	case isDown && b.Tone == warn: // "degraded" or "paused" would hide that nothing serves
		return badge{"down", bad}
	case isDown && b.Tone == busy && slices.ContainsFunc(s.tasks.GetTasks(), isLost):
		return badge{"down", bad} // this is no ordinary start: a task is on a node that can't be reached
	case b.Tone == good && status.Symptom(svc) != "":
		return badge{"clients fail", bad}
	case b.Tone == good && (svc.Warning != "" || len(svc.Problems) > 0):
		return badge{b.Text, warn}
	case b.Tone != busy: // the remaining cases refine a state that is in progress
		return b
	case svc.Ready == 0 && slices.ContainsFunc(s.tasks.GetTasks(), fitsNowhere):
		return unplaced
	case svc.State == api.ServiceUpdating && render.IsOperatorRollback(svc.Rollout):
		return badgeOf(api.ServiceRollingBack)
	case rolloutAwaitsSignal(svc.Rollout):
		return awaitsOperator
	}
	return b
}

func taskBadge(t *api.Task) badge {
	switch {
	case t.Desired == api.TaskDesired_TASK_DESIRED_STOP:
		return badge{"stopping", idle}
	case t.Unreachable:
		return badge{"unreachable", bad}
	case state.Ready(t):
		return badge{"ready", good}
	case t.Failures > 0:
		return badge{"failing", bad}
	case t.NodeId == "":
		return badge{"waiting", warn}
	}
	return badge{"starting", busy}
}

// attemptBadge is like taskBadge, but also knows tasks that have ended, and those of jobs.
func attemptBadge(t *api.Task) badge {
	isActiveJob := t.Run > 0 && state.Wanted(t) && !t.Unreachable
	switch s := t.Status.GetState(); {
	case s == api.TaskState_TASK_STATE_COMPLETE:
		return badge{"completed", good}
	case s == api.TaskState_TASK_STATE_STOPPED:
		return badge{"stopped", idle}
	case state.Ended(s):
		return badge{api.StateName(s), bad}
	case s == api.TaskState_TASK_STATE_RUNNING && isActiveJob:
		return badge{"running", busy}
	}
	return taskBadge(t)
}
