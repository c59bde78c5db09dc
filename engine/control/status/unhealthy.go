package status

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// unhealthyAfter is how long after its start period a task may be unready before its check is presumed to be at fault.
const unhealthyAfter = time.Minute

// needsComposeHint reports whether a service from a Compose file waits for a health check that has never passed. Its
// user may not expect that to matter, so the reason has to explain how orch differs from Compose.
func (s *summary) needsComposeHint() bool {
	isPending := !s.Converged && !s.Failed && s.Reason != ""
	if s.svc.Spec.ComposeProject == "" || !isPending {
		return false
	}
	return slices.ContainsFunc(s.view.TasksOf(s.svc.Id), func(t *api.Task) bool {
		return HasNeverPassedCheck(s.svc, t, s.now) && !rollout.AwaitsPorts(t, s.svc.Spec)
	})
}

// HasNeverPassedCheck reports whether a task is still starting, long after its start period. It has to be wanted and
// known to run, which IsUnready includes.
func HasNeverPassedCheck(svc *api.Service, t *api.Task, now time.Time) bool {
	if !state.IsUnready(t) || t.Status.State != api.TaskState_TASK_STATE_STARTING || t.Status.StartedAt == nil {
		return false
	}
	patience := svc.Spec.GetTask().GetHealth().GetStartPeriod().AsDuration() + unhealthyAfter
	return now.Sub(t.Status.StartedAt.AsTime()) >= patience
}
