package verdict

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// downNodeTimeout is how long a goal waits for a node that is down, whose agent may only be restarting.
const downNodeTimeout = time.Minute

// giveUpOnDownNodes fails a goal that only waits for nodes that are down. The cluster keeps waiting for them, but a
// command would only run into its timeout.
func (s Standing) giveUpOnDownNodes(now time.Time) Standing {
	if s.Result != GoalPending || s.Stack.Outcome == "" { // a release in progress comes to an end by itself
		return s
	}
	isHeldUp := false
	for _, svc := range s.Services {
		if svc.Result == GoalMet {
			continue
		}
		if !awaitsDownNode(s.Stack, svc.Status, now) {
			return s
		}
		isHeldUp = true
	}
	if isHeldUp {
		s.Result = GoalFailed
	}
	return s
}

// awaitsDownNode reports whether a service, or the dependency that it waits for, has lacked a node for too long.
func awaitsDownNode(stack *api.StackStatus, svc *api.ServiceStatus, now time.Time) bool {
	health := svc.GetHealth()
	isDependency := func(other *api.ServiceStatus) bool {
		return spec.ServiceID(stack.Stack, other.Name) == health.GetCause().GetDependency()
	}
	if i := slices.IndexFunc(stack.Services, isDependency); i >= 0 {
		health = stack.Services[i].GetHealth()
	}
	return health.GetCause().GetCode() == api.CauseNodeDown && now.Sub(health.Since.AsTime()) >= downNodeTimeout
}
