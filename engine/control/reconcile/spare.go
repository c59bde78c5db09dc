package reconcile

import (
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
)

// A release may change the version and lower the count, for example because the new version is faster. Its rollout only
// updates the slots that stay. The tasks of the others are spare: they serve until the rollout has succeeded, so the
// old version has its whole capacity if the new one fails [scale_down_with_a_new_version].

// findSpareTasks returns the ids of the tasks in unwanted slots that don't stop yet.
func (s *service) findSpareTasks(unwanted []*api.Slot) map[string]bool {
	r := s.view.Rollout(s.svc.RolloutId)
	if len(unwanted) == 0 || !s.keepsSpareTasks(r) {
		return nil
	}
	// If one of the rollout's own slots is unwanted, an adopted surge has taken its place.
	isOfRollout := map[string]bool{}
	if len(r.Journal) > 0 {
		for _, id := range r.Journal[0].Slots {
			isOfRollout[id] = true
		}
	}
	spare := map[string]bool{}
	for _, slot := range unwanted {
		for _, t := range s.tasks[slot.Id] {
			mayStay := s.isServing(t) && s.node(t.NodeId).GetAvailability() != api.NodeDrain
			if mayStay && t.Version == r.FromVersion && !isOfRollout[slot.Id] {
				spare[t.Id] = true
			}
		}
	}
	return spare
}

// keepsSpareTasks reports whether a rollout, which may be nil, has yet to show that the lower count is safe.
func (s *service) keepsSpareTasks(r *api.Rollout) bool {
	replicas := int(state.Replicas(s.svc))
	if s.svc.Spec.Mode != api.ModeReplicated || replicas == 0 || s.view.Settled(s.svc) {
		return false
	}
	// An operator's rollback is leaving a bad version, and a failed rollout will never succeed.
	if r.Phase != api.PhaseForward || rollout.IsRevert(r) || r.Outcome == api.OutcomeFailed {
		return false
	}
	if int(spec.MaxReplicas(r.From)) <= replicas {
		return false // the old version had no more replicas
	}
	// The first op records the count once the slots have it. Another count comes from an operator who has scaled the
	// service since, and that applies at once.
	hasRecordedCount := len(r.Journal) > 0 && r.Journal[0].EndedAt != nil
	if hasRecordedCount && int(r.Journal[0].Replicas) > replicas {
		return false
	}
	// Operators scale these down in order to have fewer writers.
	if s.svc.Spec.AtMostOne || s.hasData() {
		return false
	}
	// A service that stops all its tasks first never runs two versions.
	batch, _ := spec.BatchSize(r.Policy.GetParallelism(), replicas) // it was validated
	return r.Policy.GetOrder() != api.OrderStopFirst || batch < replicas
}
