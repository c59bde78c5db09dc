package rollout

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// beginsRollback is the text of a rollback's first op, by which it is found in journals.
const beginsRollback = "rollback"

// rollback returns the next op that brings slots back to a version: first, all at once, those that lose nothing by it;
// then the rest in the policy's batches, the only holders of roles last. Tasks of that version that still run are
// used again.
func (s *step) rollback(journal []*api.Op) *api.Op {
	policy := s.rollbackPolicy()
	done := journal[rollbackStart(journal):]
	if len(done) == 0 {
		return &api.Op{Kind: api.OpBegin, Text: beginsRollback, ReasonPhrase: s.rollbackCause(), Engine: true}
	}
	remaining := s.remaining()
	switch last := done[len(done)-1]; {
	case last.Kind == api.OpReplace:
		op := &api.Op{Kind: api.OpWaitHealthy, Slots: last.Slots, Duration: policy.Monitor, Engine: true}
		if s.r.Plain {
			op.MaxFailed = max(tolerance(done), 0)
		}
		return op
	case last.Kind == api.OpWaitHealthy && !last.Ok && policy.OnFailure != api.OnFailureContinue:
		return &api.Op{Kind: api.OpFail, Policy: policy.OnFailure, Reason: last.Reason, Engine: true}
	case last.Kind == api.OpWaitHealthy && len(remaining) > 0 && policy.Delay.AsDuration() > 0:
		return &api.Op{Kind: api.OpPause, Duration: policy.Delay, Engine: true}
	case len(remaining) == 0:
		return s.finishRollback(done, policy)
	}
	batch := slices.DeleteFunc(slices.Clone(remaining), func(slot *api.Slot) bool {
		return !s.r.Hurried && s.serves(slot, slot.Version) && !s.serves(slot, s.target())
	})
	if len(batch) == 0 {
		size, err := spec.BatchSize(policy.Parallelism, len(s.slots))
		if err != nil {
			size = 1
		}
		remaining, _ = s.turns().first(remaining)
		batch = remaining[:min(size, len(remaining))]
	}
	return &api.Op{Kind: api.OpReplace, Slots: ids(batch), Order: policy.Order, Engine: true}
}

// rollbackCause returns why the rollback began, or nil. It outlasts the rollback's own failures, because the operator
// has to remove this cause before deploying again.
func (s *step) rollbackCause() *api.Phrase { return phrase.RollbackCause(phrase.ReasonOf(s.r)) }

// rollbackPolicy returns the rollback policy of the target, as it applies now.
func (s *step) rollbackPolicy() *api.RolloutPolicy {
	declared := state.RollbackPolicy(s.targetSpec())
	p := &api.RolloutPolicy{
		Parallelism: declared.Parallelism, Delay: declared.Delay, Monitor: declared.Monitor,
		Order: cmp.Or(declared.Order, api.OrderStartFirst), OnFailure: cmp.Or(declared.OnFailure, api.OnFailurePause),
	}
	if declared.OverlapIfUnwritten && s.r.Phase == api.PhaseRollback { // tasks may have written since it was decided
		p.Order = cmp.Or(s.r.To.GetUpdate().GetOrder(), api.OrderStopFirst)
	}
	if s.hasFallback() && p.OnFailure != api.OnFailureContinue {
		p.OnFailure = api.OnFailureRollback
	}
	switch least := s.confirmTime(); {
	case s.r.Hurried:
		p.Delay, p.Monitor = nil, nil
	case s.hasFallback() && s.hasData() && p.Order == api.OrderStopFirst && p.Monitor.AsDuration() < least.AsDuration():
		p.Monitor = least // a version that refuses the data must not take all replicas down
	}
	return p
}

// hasFallback reports whether a rollback that fails returns to the version that it has left. An automatic one does so
// only if that version worked, and may have converted the service's data [rollback_keeps_a_database].
func (s *step) hasFallback() bool {
	if s.r.Phase == api.PhaseRollback {
		return s.r.HasRun && s.hasData() && s.r.FromVersion != s.r.ToVersion &&
			!slices.ContainsFunc(s.view.TasksOf(s.svc.Id), isCutOff) // then no version is to blame
	}
	return !s.r.Kept
}

func (s *step) hasData() bool {
	task := s.r.To.GetTask()
	return spec.Exclusive(task) != "" ||
		slices.ContainsFunc(task.GetMounts(), func(m *api.Mount) bool { return m.Shared && !m.ReadOnly })
}

// finishRollback returns the next op of a rollback whose slots all have their version.
func (s *step) finishRollback(done []*api.Op, policy *api.RolloutPolicy) *api.Op {
	if len(s.surge) > 0 {
		return &api.Op{Kind: api.OpDrop, Group: s.surge[0].Group, Engine: true}
	}
	var touched []string
	for _, slot := range s.slots {
		if s.mine(slot) || s.r.Plain { // it may have overtaken another rollback
			touched = append(touched, slot.Id)
		}
	}
	if unseen := unwaited(touched, done); len(unseen) > 0 {
		return &api.Op{Kind: api.OpWaitHealthy, Slots: unseen, Duration: policy.Monitor, Engine: true}
	}
	op := s.confirm(done)
	if op != nil && (s.r.Kept || s.hasFallback()) && policy.Monitor.AsDuration() < op.Duration.AsDuration() {
		op.MaxFailed = int32(len(op.Slots) / 2) // see tolerance
		return op
	}
	if rel := s.rollbackRelease(); rel != nil && s.r.Phase == api.PhaseForward && !s.r.Kept {
		if op := s.jobs(done, s.view.JobsAfterRollback(rel, s.r.To)); op != nil {
			return op
		}
	}
	return &api.Op{Kind: api.OpSucceed, ReasonPhrase: s.rollbackCause(), Engine: true}
}

// tolerance returns how many more slots may fail in an operator's rollback: half of those that it has replaced. One
// crash during an incident must not bring the bad version back.
func tolerance(done []*api.Op) int32 {
	replaced, failed := 0, 0
	for _, op := range done {
		if failed += len(op.Failed); op.Kind == api.OpReplace {
			replaced += len(op.Slots)
		}
	}
	return int32(replaced/2 - failed)
}

func isCutOff(t *api.Task) bool { return state.Live(t) && t.Unreachable }

// isStranded reports whether a slot had nowhere to run when an operator's rollback began, and still hasn't. t is its
// task of the target version, or nil. Waiting for it would keep the bad version in all other slots.
func (s *step) isStranded(slot string, t *api.Task) bool {
	if !s.r.Plain {
		return false
	}
	if t == nil {
		t = state.Latest(s.view.TasksIn(slot))
	}
	if t.GetNodeId() != "" {
		return t.Unreachable || t.Hold && slices.ContainsFunc(s.view.TasksIn(slot), isCutOff)
	}
	i := rollbackStart(s.r.Journal)
	return t.GetWait() != nil && t.Version == s.target() && t.Failures == 0 && i < len(s.r.Journal) &&
		s.view.Node(s.r.Journal[i].Places[slot]).GetStatus() != api.NodeUp &&
		!phrase.IsAboutDependency(t.Wait.ReasonPhrase) && len(s.r.Journal[i].Places) > 0
}

// isDataOutOfReach reports whether a service has data, and all of its slots are stranded. Its rollback then waits,
// because only a start shows whether the old version takes that data.
func (s *step) isDataOutOfReach() bool {
	s.load()
	return s.hasData() && !slices.ContainsFunc(s.slots, func(slot *api.Slot) bool {
		return !s.isStranded(slot.Id, s.task(slot.Id, s.target()))
	})
}

// rollbackStart returns the index of the first op of the rollback in progress, or the journal's length if that has yet
// to begin. Each change of direction leaves a failure, a success or an interrupted op in the journal.
func rollbackStart(journal []*api.Op) int {
	for i, op := range slices.Backward(journal) {
		switch {
		case op.Kind == api.OpBegin && op.Text == beginsRollback && !isInterrupted(op):
			return i
		case op.Kind == api.OpFail, op.Kind == api.OpSucceed, isInterrupted(op):
			return len(journal)
		}
	}
	return len(journal)
}

func isInterrupted(op *api.Op) bool { return phrase.Same(op.ReasonPhrase, phrase.RolloutRolledBack) }
