package rollout

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// beginsRollback is the text of a rollback's first op, by which it is found in journals.
const beginsRollback = "rollback"

// rollback returns the next op that brings slots back to a version. It repeats three ops until no slot is left: replace
// a batch, wait until it is healthy, and pause. Tasks of that version that still run are used again.
func (s *step) rollback(journal []*api.Op) *api.Op {
	policy := s.rollbackPolicy()
	done := journal[rollbackStart(journal):] // the ops of this rollback so far
	if len(done) == 0 {
		return &api.Op{Kind: api.OpBegin, Text: beginsRollback, ReasonPhrase: s.rollbackCause(), Engine: true}
	}
	remaining := s.outdatedSlots()
	switch last := done[len(done)-1]; {
	case last.Kind == api.OpReplace:
		op := &api.Op{Kind: api.OpWaitHealthy, Slots: last.Slots, Duration: policy.Monitor, Engine: true}
		if IsRevert(s.rollout) {
			op.MaxFailed = failuresLeft(done)
		}
		return op
	case last.Kind == api.OpWaitHealthy && !last.Ok && policy.OnFailure != api.OnFailureContinue:
		return &api.Op{Kind: api.OpFail, Policy: policy.OnFailure, Reason: last.Reason, Engine: true}
	case last.Kind == api.OpWaitHealthy && len(remaining) > 0 && policy.Delay.AsDuration() > 0:
		return &api.Op{Kind: api.OpPause, Duration: policy.Delay, Engine: true}
	case len(remaining) == 0:
		return s.finishRollback(done, policy)
	}
	return &api.Op{Kind: api.OpReplace, Slots: ids(s.nextBatch(remaining, policy)), Order: policy.Order, Engine: true}
}

// nextBatch returns the remaining slots that a rollback replaces next.
func (s *step) nextBatch(remaining []*api.Slot, policy *api.RolloutPolicy) []*api.Slot {
	if SkipsWaits(s.rollout) {
		return remaining
	}
	// Slots that lose nothing go first, all at once: their current version doesn't serve, or the target still does.
	losesNothing := func(slot *api.Slot) bool { return !s.serves(slot, slot.Version) || s.serves(slot, s.target()) }
	if batch := filter(remaining, losesNothing); len(batch) > 0 {
		return batch
	}
	size, err := spec.BatchSize(policy.Parallelism, len(s.regularSlots()))
	if err != nil {
		// Only playbooks validate the parallelism, not the API. A rollback must work anyway, and 1 is the default.
		size = 1
	}
	candidates, _ := s.turns().first(remaining) // the only holders of roles go last
	return candidates[:min(size, len(candidates))]
}

// rollbackCause returns why the rollback began, or nil. It outlasts the rollback's own failures, because the operator
// has to remove this cause before deploying again.
func (s *step) rollbackCause() *api.Phrase { return phrase.RollbackCause(phrase.ReasonOf(s.rollout)) }

// finishRollback returns the next op of a rollback whose slots all have their version.
func (s *step) finishRollback(done []*api.Op, policy *api.RolloutPolicy) *api.Op {
	if len(s.surgeSlots()) > 0 {
		return &api.Op{Kind: api.OpDrop, Group: s.surgeSlots()[0].Group, Engine: true}
	}
	// Each slot that the rollout has touched must be seen healthy, even if it needed no replacement in this rollback.
	// An operator's rollback checks all slots, as an earlier rollback may have set their version without finishing.
	var touched []string
	for _, slot := range s.regularSlots() {
		if HasSetVersionOf(s.rollout, slot) || IsRevert(s.rollout) {
			touched = append(touched, slot.Id)
		}
	}
	if unseen := notAwaited(touched, done); len(unseen) > 0 {
		return &api.Op{Kind: api.OpWaitHealthy, Slots: unseen, Duration: policy.Monitor, Engine: true}
	}
	if op := s.confirmRollback(done, policy); op != nil {
		return op
	}
	// An operator's rollback ends with the `after` jobs that have on_rollback = "always", unless it had to turn around.
	hasTurnedAround := s.rollout.Phase != api.PhaseForward || hasAbandonedRollback(s.rollout)
	if rel := s.rollbackRelease(); rel != nil && !hasTurnedAround {
		if op := s.nextJob(done, s.view.JobsAfterRollback(rel, s.rollout.To)); op != nil {
			return op
		}
	}
	return &api.Op{Kind: api.OpSucceed, ReasonPhrase: s.rollbackCause(), Engine: true}
}

// confirmRollback returns the confirmation if a rollback still needs it, or nil. That is one last, short wait for the
// health of all slots, which catches a version that exits right after its start.
func (s *step) confirmRollback(done []*api.Op, policy *api.RolloutPolicy) *api.Op {
	op := s.confirm(done)
	if op == nil {
		return nil // it is in the journal already, or there are no slots or no `monitor` time
	}
	// A rollout that has abandoned its rollback has no further fallback, but its version is about to become the stable
	// one, so it is confirmed too.
	if !hasAbandonedRollback(s.rollout) && !s.hasFallback() {
		return nil // this is an automatic rollback with no other version to turn to
	}
	if policy.Monitor.AsDuration() >= op.Duration.AsDuration() {
		return nil // each batch has been monitored for at least as long
	}
	// As in failuresLeft, the version only counts as bad if more than half of the slots fail.
	op.MaxFailed = int32(len(op.Slots) / 2)
	return op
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

// isInterrupted reports whether an op is marked as the one at which its rollout was turned around.
func isInterrupted(op *api.Op) bool { return phrase.Same(op.ReasonPhrase, phrase.RolloutRolledBack) }
