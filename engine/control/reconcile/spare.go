package reconcile

import (
	"slices"
	"strconv"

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
	if len(unwanted) == 0 || s.view.Settled(s.svc) {
		return nil
	}
	if s.svc.Spec.Mode != api.ModeReplicated || state.Replicas(s.svc) == 0 {
		return nil
	}
	isSpare := s.spareTest(s.view.Rollout(s.svc.RolloutId))
	spare := map[string]bool{}
	for _, slot := range unwanted {
		for _, t := range s.tasks[slot.Id] {
			spare[t.Id] = isSpare(t) && s.isServing(t) && s.node(t.NodeId).GetAvailability() != api.NodeDrain
		}
	}
	return spare
}

// spareTest returns the test for the tasks that an unfinished rollout keeps in unwanted slots.
func (s *service) spareTest(r *api.Rollout) func(*api.Task) bool {
	// The rollout has superseded another, and its own count doesn't apply yet. After `orch rollback`, that count wants
	// the spare tasks again.
	if len(r.Journal) == 0 {
		return state.IsSpare
	}
	if !s.keepsSpareTasks(r) {
		return func(*api.Task) bool { return false }
	}
	// If one of the rollout's own slots is unwanted, an adopted surge has taken its place.
	isOfRollout := map[string]bool{}
	for _, id := range r.Journal[0].Slots {
		isOfRollout[id] = true
	}
	return func(t *api.Task) bool { return t.Version == r.FromVersion && !isOfRollout[t.SlotId] }
}

// keepsSpareTasks reports whether a rollout that has begun has yet to show that its lower count is safe.
func (s *service) keepsSpareTasks(r *api.Rollout) bool {
	// An operator's rollback is leaving a bad version, and a failed rollout will never succeed.
	if r.Phase != api.PhaseForward || rollout.IsRevert(r) || r.Outcome == api.OutcomeFailed {
		return false
	}
	if hasRunJobAfterUpdate(r) {
		return false // such a job may remove what only the old version needs
	}
	replicas := int(state.Replicas(s.svc))
	if int(spec.MaxReplicas(r.From)) <= replicas {
		return false // the old version had no more replicas
	}
	// The first op records the count once the slots have it. An even lower count comes from an operator who has scaled
	// the service since, and applies at once.
	if int(r.Journal[0].Replicas) > replicas {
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

// hasRunJobAfterUpdate reports whether a rollout has started a job since it gave slots the new version.
func hasRunJobAfterUpdate(r *api.Rollout) bool {
	updates := func(op *api.Op) bool { return op.Kind == api.OpReplace || op.Kind == api.OpAdopt }
	runsJob := func(op *api.Op) bool { return op.Kind == api.OpRun }
	first := slices.IndexFunc(r.Journal, updates)
	return first >= 0 && slices.ContainsFunc(r.Journal[first:], runsJob)
}

// addSpareNumbers adds the numbers of slots with spare tasks until there are want, so that a rollback starts no task.
func (s *service) addSpareNumbers(have []int, want int) []int {
	for _, t := range s.Tasks {
		if len(have) == want || !state.IsSpare(t) {
			continue
		}
		if n, err := strconv.Atoi(s.slot[t.SlotId].GetKey()); err == nil && !slices.Contains(have, n) {
			have = append(have, n)
		}
	}
	slices.Sort(have)
	return have
}
