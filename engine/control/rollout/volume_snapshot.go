package rollout

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// abortIfSnapshotFailed fails a rollout whose volume snapshot can't be taken, and reports whether it did. The snapshot
// may still fail after its op has ended, in its last pass. The strategy isn't asked, as it might go on without one.
func (s *step) abortIfSnapshotFailed() bool {
	// The op "snapshot" is the second in the journal. The rollout doesn't fail before that op has begun, so that the
	// journal shows what has failed.
	if len(s.rollout.Journal) < 2 {
		return false
	}
	why := volumesnapshot.Failure(s.view, s.rollout)
	if why == nil {
		return false
	}
	if len(s.rollout.To.GetUpdate().GetSnapshot()) == 0 {
		why = phrase.WithAdvice(why, phrase.SnapshotIsOptional)
	}
	s.abort(phrase.Text(why))
	return true
}

// awaitsData reports whether a rollback may not end with an op yet, as its data is still to go back. A release that is
// being rolled back waits for that itself.
func (s *step) awaitsData(op *api.Op) bool {
	if s.rollout.Phase != api.PhaseRollback || op.Kind != api.OpSucceed {
		return false
	}
	isRestoringData := len(volumesnapshot.Rewinding(s.view, s.svc.Stack)) > 0
	return isRestoringData && s.view.Underway(s.svc.Stack).GetPhase() != api.PhaseRollback
}
