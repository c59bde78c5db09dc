package rollout

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// A rollout turns around at most twice. If the update from v1 to v2 fails, it enters the rollback phase. If v1 then
// fails as well, and v2 is a fallback (see hasFallback), the rollout abandons the rollback for v2. After any
// further failure, it stops. Each of these failures is an op "fail", whose policy is rollback, pause or continue.

// failedSlots returns the ids of the slots that earlier waits have counted as failed.
func (s *step) failedSlots() []string { return s.rollout.FailedTasks }

// countFailures adds the slots that have failed in an op to failedSlots, each once.
func (s *step) countFailures(op *api.Op) {
	all := slices.Clone(s.failedSlots())
	for _, slot := range op.Failed {
		if !slices.Contains(all, slot) {
			all = append(all, slot)
		}
	}
	s.out.FailedTasks = all
}

// expire fails a rollout whose deadline has passed.
func (s *step) expire() {
	why := fmt.Sprintf("it took longer than its deadline (%s)", s.rollout.Deadline.AsTime().UTC().Format(time.RFC3339))
	if what := s.lastWaitText(); what != "" {
		why += ": " + what
	}
	s.abort(why)
}

// abort fails a rollout, with the op that is open.
func (s *step) abort(why string) {
	if open := s.openOp(); open != nil {
		s.failOpenOp(proto.CloneOf(open), why)
	}
	s.begin(s.failOp(why))
}

// failOp returns the op that fails the rollout because its deadline has passed, or one of the engine's own ops has
// failed. The policy "continue" only tells the default strategy to go on with its next batch. Here it would abandon the
// rollout, perhaps before its jobs or with old tasks left, and still let the services that depend on it be updated.
func (s *step) failOp(why string) *api.Op {
	policy := s.rollout.Policy.GetOnFailure()
	if policy == "" || policy == api.OnFailureContinue {
		policy = api.OnFailureRollback
	}
	return &api.Op{Kind: api.OpFail, Policy: policy, Reason: why, Engine: true}
}

// fail ends the rollout, or starts its rollback, as the policy of a failed op says.
func (s *step) fail(op *api.Op) {
	r := s.rollout
	s.out.ReasonPhrase = phrase.ReasonOf(op)
	switch {
	case r.Phase == api.PhaseRollback && s.hasFallback():
		// The old version doesn't start, but the new one has worked, so the rollout turns forward again.
		why := phrase.OldVersionFailed(phrase.ReasonOf(op))
		s.out.Keep = true // this abandons the rollback, so another failure takes the next case
		s.out.ReasonPhrase = phrase.ServiceKept(s.svc.Name, why, s.rollbackCause())
	case r.Phase == api.PhaseRollback || hasAbandonedRollback(r):
		s.failRollback(op)
	default:
		s.failForward(op)
	}
}

// failForward handles the first failure of a rollout, which may be an update or an operator's rollback.
func (s *step) failForward(op *api.Op) {
	r := s.rollout
	switch {
	// The slots stay as they are. The outcome is the same as for other failures, but the release tolerates this one:
	// hasFailedWithContinue in package release reads the policy of the last op.
	case op.Policy == api.OnFailureContinue:
		s.out.Outcome = api.OutcomeFailed
	case r.From == nil: // a first rollout has nothing to return to
		s.out.Outcome = api.OutcomeFailed
	case op.Policy == api.OnFailureRollback && r.FromVersion != r.ToVersion:
		s.out.Phase = api.PhaseRollback
	// The policy is "pause", or both versions are the same, so that a rollback would change nothing.
	default:
		s.out.Outcome = api.OutcomePaused
	}
}

// failRollback ends a rollout that has already turned around, and has no other version to return to. The op's policy is
// never "continue": with that, a rollback goes on after a failed wait, and failOp replaces it for other failures.
func (s *step) failRollback(op *api.Op) {
	s.out.Outcome = api.OutcomePaused
	if op.Policy == api.OnFailureRollback { // it can't be rolled back any further
		s.out.Outcome = api.OutcomeFailed
	}
	// The old version may be failing on the new data.
	release := s.view.Release(s.svc.Stack, s.rollout.Release)
	failure := volumesnapshot.Explain(s.view, release, phrase.RollbackFailed(phrase.ReasonOf(op)))
	s.out.ReasonPhrase = phrase.WithRollbackCause(failure, s.rollbackCause())
}
