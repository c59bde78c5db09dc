package web

import (
	"slices"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

// The badges of stacks, services and tasks. All views use these, so that a state looks the same everywhere.

var (
	unplaced       = badge{"can't be placed", bad}
	awaitsOperator = badge{"waiting", warn}
)

// stackBadge returns the state of a stack, or of its worst service if that is worse and needs a person. A job only
// counts while the release waits for it, which is never the case for a scheduled one.
func (s *clusterState) stackBadge(st *api.StackStatus) badge {
	worst := badgeOf(ownStackState(st))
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

// ownStackState returns the state of a stack without regard to the badges of its services.
func ownStackState(st *api.StackStatus) string {
	text, _ := render.StackState(st)
	if st.Outcome == api.OutcomePaused || st.Outcome == api.OutcomeNeedsOperator {
		text = st.Outcome
	}
	// A release that was undone stays the newest until the next deployment. The stack shouldn't look broken for all
	// that time if its stable release is healthy.
	if a := verdict.AftermathOf(st); a != nil && a.Healthy && render.IsRestored(st) {
		text = api.ServiceRunning
	}
	if text == api.ServiceRunning && isStackAsleep(st) {
		return api.ServiceAsleep
	}
	return text
}

// isStackAsleep reports whether some services of a stack are asleep, and no others run.
func isStackAsleep(st *api.StackStatus) bool {
	return slices.ContainsFunc(st.Services, render.IsAsleep) &&
		!slices.ContainsFunc(st.Services, func(svc *api.ServiceStatus) bool { return svc.Running+svc.Ready > 0 })
}

// serviceBadge returns the state of a service. It departs from the API's state where that would mislead at a glance.
func (s *clusterState) serviceBadge(stack string, svc *api.ServiceStatus) badge {
	b := badgeOf(svc.State)
	if hasRecovered(svc) && svc.Want > 0 {
		b = badgeOf(api.ServiceRunning)
	}
	switch {
	case b.Tone == busy:
		return s.busyServiceBadge(spec.ServiceID(stack, svc.Name), svc)
	case b.Tone == warn && isServiceDown(svc): // "degraded" or "paused" would hide that nothing serves
		return badge{"down", bad}
	case b.Tone == good && status.Symptom(svc) != "":
		return badge{"clients fail", bad}
	case b.Tone == good && (svc.Warning != "" || len(svc.Problems) > 0):
		return badge{b.Text, warn}
	}
	return b
}

// busyServiceBadge returns the state of a service that the API reports as in progress, although it may be stuck until
// a person acts.
func (s *clusterState) busyServiceBadge(id string, svc *api.ServiceStatus) badge {
	fitsNowhere := func(t *api.Task) bool {
		awaitsNode := t.NodeId == "" && t.Wait != nil
		return awaitsNode && t.ServiceId == id && state.Wanted(t)
	}
	isLost := func(t *api.Task) bool { return t.ServiceId == id && t.Unreachable && state.Wanted(t) }
	switch {
	case isServiceDown(svc) && slices.ContainsFunc(s.tasks.GetTasks(), isLost):
		return badge{"down", bad} // this is no ordinary start: a task is on a node that can't be reached
	case svc.Ready == 0 && slices.ContainsFunc(s.tasks.GetTasks(), fitsNowhere):
		return unplaced
	case svc.State == api.ServiceUpdating && render.IsOperatorRollback(svc.Rollout):
		return badgeOf(api.ServiceRollingBack)
	case rolloutAwaitsSignal(svc.Rollout):
		return awaitsOperator
	}
	return badgeOf(svc.State)
}

// isServiceDown reports whether a service should be serving, but has no ready task.
func isServiceDown(svc *api.ServiceStatus) bool {
	return svc.Mode != api.ModeJob && svc.Want > 0 && svc.Ready == 0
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
	isActiveJob := t.Run > 0 && state.Wanted(t) && !t.Unreachable // only the tasks of jobs belong to a run
	switch s := t.Status.GetState(); {
	case s == api.TaskState_TASK_STATE_COMPLETE:
		return badge{"completed", good}
	case t.Status.GetIgnoredStopSignal():
		return badge{"killed", warn}
	case s == api.TaskState_TASK_STATE_STOPPED:
		return badge{"stopped", idle}
	case state.Ended(s):
		return badge{api.StateName(s), bad}
	case s == api.TaskState_TASK_STATE_RUNNING && isActiveJob:
		return badge{"running", busy}
	}
	return taskBadge(t)
}
