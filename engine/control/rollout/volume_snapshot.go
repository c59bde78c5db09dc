package rollout

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// loseVolumeSnapshot fails a rollout that can't have its snapshot, and reports whether it did. That may turn out after
// its op, in the last pass. No strategy is asked, as it might go on without.
func (s *step) loseVolumeSnapshot() bool {
	if len(s.r.Journal) < 2 {
		return false // the op comes first, so that the journal shows what has failed
	}
	why := volumesnapshot.Failure(s.view, s.r)
	if why != nil {
		s.load()
		s.abort(phrase.Text(why))
	}
	return why != nil
}

// awaitsData reports whether a rollback may not end with an op yet, as its data is still to go back. A release that is
// being rolled back waits for that itself.
func (s *step) awaitsData(op *api.Op) bool {
	return s.r.Phase == api.PhaseRollback && op.Kind == api.OpSucceed &&
		len(volumesnapshot.Rewinding(s.view, s.svc.Stack)) > 0 &&
		s.view.Underway(s.svc.Stack).GetPhase() != api.PhaseRollback
}
