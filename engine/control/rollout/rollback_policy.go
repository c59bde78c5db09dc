package rollout

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// rollbackPolicy returns the rollback policy of the target, as it applies now.
func (s *step) rollbackPolicy() *api.RolloutPolicy {
	declared := state.RollbackPolicy(s.targetSpec())
	p := &api.RolloutPolicy{
		Parallelism: declared.Parallelism, Delay: declared.Delay, Monitor: declared.Monitor,
		Order: cmp.Or(declared.Order, api.OrderStartFirst), OnFailure: cmp.Or(declared.OnFailure, api.OnFailurePause),
	}
	// Suppose that v1 from a Compose file got start-first only because no task had written to its folder yet
	// (OverlapIfUnwritten). If one has since, two tasks must no longer overlap, which only the order of v2 reflects.
	// Likewise, only v2 may know that the service has clients (OverlapIfServing).
	if (declared.OverlapIfUnwritten || declared.OverlapIfServing) && s.rollout.Phase == api.PhaseRollback {
		p.Order = cmp.Or(s.rollout.To.GetUpdate().GetOrder(), api.OrderStopFirst)
	}
	p = state.WithOrderForFiles(p, s.rollout)
	// Failing with the policy "rollback" turns the rollout around, to the version that it has left.
	if s.hasFallback() && p.OnFailure != api.OnFailureContinue {
		p.OnFailure = api.OnFailureRollback
	}
	// `orch rollback --now` neither pauses between batches nor monitors them.
	if SkipsWaits(s.rollout) {
		p.Delay, p.Monitor = nil, nil
		return p
	}
	// A version that refuses the data must not take all replicas down, so each batch is monitored for a minimum time.
	if s.hasFallback() && s.isStateful() && p.Order == api.OrderStopFirst {
		if minimum := s.confirmTime(); p.Monitor.AsDuration() < minimum.AsDuration() {
			p.Monitor = minimum
		}
	}
	return p
}

// hasFallback reports whether a rollback that fails returns to the version that it has left. For example, v2 of
// a database has converted its files, so v1 can't start any more, and the service returns to v2.
func (s *step) hasFallback() bool {
	r := s.rollout
	if hasAbandonedRollback(r) && r.Phase != api.PhaseRollback {
		return false // it is on its way to the fallback already
	}
	if r.Phase != api.PhaseRollback {
		return true // an operator's rollback can always return to what ran before
	}
	// An automatic rollback does only if the new version has worked, and may have converted the service's data
	// [rollback_keeps_a_database]. HasRun says that it served in all slots before the rollback.
	if !r.HasRun || !s.isStateful() || r.FromVersion == r.ToVersion {
		return false
	}
	// While a task's node is unreachable, no version is to blame for the failure.
	return !slices.ContainsFunc(s.view.TasksOf(s.svc.Id), isCutOff)
}

// isStateful reports whether ToVersion has an exclusive resource, such as a volume, or writes to a shared mount.
func (s *step) isStateful() bool {
	task := s.rollout.To.GetTask()
	return spec.WhyExclusive(task) != "" ||
		slices.ContainsFunc(task.GetMounts(), func(m *api.Mount) bool { return m.Shared && !m.ReadOnly })
}

// failuresLeft returns how many more slots may fail in a revert: half of those that it has replaced. One
// crash during an incident must not bring the bad version back.
func failuresLeft(done []*api.Op) int32 {
	replaced, failed := 0, 0
	for _, op := range done {
		failed += len(op.Failed)
		if op.Kind == api.OpReplace {
			replaced += len(op.Slots)
		}
	}
	return int32(max(replaced/2-failed, 0))
}
