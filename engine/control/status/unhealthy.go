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

// explainUnhealthy adds to the reason of a service from a Compose file what a check that doesn't pass means in orch.
func (s *summary) explainUnhealthy() {
	patience := unhealthyAfter + s.svc.Spec.GetTask().GetHealth().GetStartPeriod().AsDuration()
	neverPassed := func(t *api.Task) bool {
		return state.IsUnready(t) && t.Status.State == api.TaskState_TASK_STATE_STARTING &&
			t.Status.StartedAt != nil && s.now.Sub(t.Status.StartedAt.AsTime()) >= patience
	}
	if s.svc.Spec.ComposeProject != "" && !s.Converged && !s.Failed && s.Reason != "" &&
		slices.ContainsFunc(s.view.TasksOf(s.svc.Id), neverPassed) {
		s.Reason += rollout.UnlikeCompose
	}
}
