package verdict

import (
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// Judge returns statuses with their verdicts, for one state at one time. It remembers the health of each service,
// because that may explain the health of others. It is not safe for concurrent use.
type Judge struct {
	view    state.View
	now     time.Time
	healths map[string]*api.HealthVerdict // by service id; nil while it is being judged
}

// NewJudge returns a judge of a state.
func NewJudge(v state.View, now time.Time) *Judge {
	return &Judge{view: v, now: now, healths: map[string]*api.HealthVerdict{}}
}

// Service returns the status of a service.
func (j *Judge) Service(svc *api.Service) *api.ServiceStatus {
	s := status.Service(j.view, svc, j.now)
	j.complete(svc, s)
	return s
}

// Rollout returns the status of a service's newest rollout.
func (j *Judge) Rollout(svc *api.Service) *api.RolloutStatus {
	s := status.Rollout(j.view, svc, j.now)
	j.complete(svc, s.Status)
	return s
}

// Stack returns the status of a stack, or nil if it doesn't exist.
func (j *Judge) Stack(stack string) *api.StackStatus {
	s := status.Stack(j.view, stack, j.now)
	if s == nil {
		return nil
	}
	for _, svc := range s.Services {
		j.complete(j.view.Service(spec.ServiceID(stack, svc.Name)), svc)
	}
	s.Health = stackHealth(s, j.view.Stack(stack).StableRelease != 0)
	s.Change = stackChange(s, j.view.Release(stack, s.Release))
	return s
}

// service is a service while it is being judged.
type service struct {
	*Judge
	row    *api.Service
	status *api.ServiceStatus // with the counts of its tasks, its roles and its symptoms
	isNew  bool
}

// complete adds the verdict to the status of a service.
func (j *Judge) complete(row *api.Service, out *api.ServiceStatus) {
	// A service that sleeps counts as converged even if no node could start it. So that problem is also put in front of
	// its warnings, which all clients show.
	out.NextStart = control.NextStart(j.view, row, j.now)
	if out.NextStart.GetProblem() != "" && out.Converged {
		out.Warning = strings.TrimSuffix(out.NextStart.Problem+"; "+out.Warning, "; ")
	}

	s := service{Judge: j, row: row, status: out, isNew: isOnFirstStart(j.view, row)}
	j.healths[row.Id] = nil
	out.Health = s.health()
	j.healths[row.Id] = out.Health
	out.Change = s.change()
	s.adviseOnDependency()
}

// healthOf returns the health of another service. It returns nil if that is being judged, as in a cycle of services of
// several stacks that depend on each other.
func (j *Judge) healthOf(other *api.Service) *api.HealthVerdict {
	if health, isKnown := j.healths[other.Id]; isKnown {
		return health
	}
	return j.Service(other).Health
}
