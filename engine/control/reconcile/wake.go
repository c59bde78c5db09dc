package reconcile

import (
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// A rollout wakes a sleeping service. If it is going to replace the slot at once, the slot has no version until then,
// so that the old one isn't started only to be stopped. Otherwise the slot starts with the old version, because
// what comes first, such as a job, may take long or need a task that serves.

// isWaking reports whether autoscale wants one task of a service that has no slots.
func (s *service) isWaking() bool {
	return s.svc.Spec.Autoscale != nil && state.Replicas(s.svc) == 1 && s.view.Declared(s.svc.Id) == 0
}

// isWokenBy reports whether a rollout has just started on a service without slots, and replaces its one slot next.
func (s *service) isWokenBy(r *api.Rollout) bool {
	// The journal only has the op "begin", which stays open until the service has its slots.
	hasJustBegun := r.Outcome == "" && len(r.Journal) == 1 && r.Journal[0].EndedAt == nil
	if !hasJustBegun || !s.isWaking() {
		return false
	}
	// A strategy of its own, a job or a snapshot would come before the replacement.
	return rollout.OnlyReplacesSlots(r.Policy) && len(r.Policy.GetBefore()) == 0 && len(r.Policy.GetSnapshot()) == 0
}

// isHaltedAfterWake reports whether slots without a version get the old one after all, as their rollout, which may be
// nil, waits for an operator.
func (s *service) isHaltedAfterWake(r *api.Rollout) bool {
	if s.svc.Spec.Autoscale == nil || !state.Halted(r) {
		return false
	}
	// There has to be an old version, and it has to be the last one that has worked.
	return r.From != nil && r.FromVersion == s.svc.StableVersion
}
