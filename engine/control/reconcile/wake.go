package reconcile

import (
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A rollout wakes a sleeping service. If it is going to replace the slot at once, the slot has no version until then,
// so that the old one isn't started only to be stopped. Anything else may take long, or need a task that serves.

// isWokenBy reports whether a rollout has just started on a service without slots, and replaces its one slot next.
func (s *service) isWokenBy(r *api.Rollout) bool {
	return s.svc.Spec.Autoscale != nil && r.Outcome == "" && len(r.Journal) == 1 && r.Journal[0].EndedAt == nil &&
		s.view.Declared(s.svc.Id) == 0 && state.Replicas(s.svc) == 1 && rollout.IsPlain(r.Policy) &&
		len(r.Policy.GetBefore())+len(r.Policy.GetSnapshot()) == 0
}

// isHaltedAfterWake reports whether slots without a version get the old one after all, as their rollout, which may be
// nil, waits for an operator.
func (s *service) isHaltedAfterWake(r *api.Rollout) bool {
	return s.svc.Spec.Autoscale != nil && state.Halted(r) && r.From != nil &&
		r.FromVersion == s.svc.StableVersion
}

// sleepsBehind returns why a service that may sleep, and that a job depends on, isn't back yet; or nil. A server may
// depend on its database only through the job that migrates it, which doesn't run again when the two wake.
func (s *service) sleepsBehind(job *api.Service, seen map[string]bool) (lack *api.Phrase) {
	seen[job.Id] = true
	for _, d := range job.Spec.DependsOn {
		other := s.view.Service(spec.ServiceID(job.Stack, d.Service))
		switch {
		case lack != nil, other == nil, seen[other.Id], s.view.Idle(other), other.Id == s.svc.Id:
		case other.Spec.Mode == api.ModeJob:
			lack = s.sleepsBehind(other, seen)
		case other.Spec.Autoscale != nil && other.Spec.Autoscale.Min == 0:
			on := &api.Dependency{Service: other.Id, Condition: d.Condition, Role: d.Role}
			if other.Stack == s.svc.Stack {
				on.Service = other.Name
			}
			if why := s.lacks(on, false); why != nil {
				lack = phrase.DependencyWakes(on.Service, why)
			}
		}
	}
	return lack
}
