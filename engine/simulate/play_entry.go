package simulate

import (
	"orch/engine/api"
	"orch/engine/state"
)

// noteEntry records a committed entry. It returns errKilled if the Play kills the leader after it. The entry is in the
// log even then, so all of it is recorded.
func (r *playRun) noteEntry(v state.View, deltas []state.Delta) error {
	killsLeader := false
	for _, d := range deltas {
		if r.noteDelta(v, d) {
			killsLeader = true
		}
	}
	for _, s := range r.scalers {
		if text := s.noteCount(v, r.world.Now); text != "" {
			r.recorder.result.Events = append(r.recorder.result.Events, text)
		}
	}
	r.recorder.note(v, deltas)
	r.meters.note(r.world, r.play.After.Spec.Name, r.world.Now)
	if killsLeader {
		return errKilled
	}
	return nil
}

// noteDelta notes the changes that trigger the Play's faults: a ready task for Down, a step of a move for KillMove, and
// an op for Kill.
func (r *playRun) noteDelta(v state.View, d state.Delta) (killsLeader bool) {
	switch after := d.After.(type) {
	case *api.Task:
		if r.play.isPlayed(after.ServiceId) && r.isFresh(after) && after.Status.GetReady() {
			r.hadReadyFreshTask = true
		}
	case *api.Volume:
		if after.Operation != nil {
			move, isNewStep := r.recorder.noteMove(v, after)
			return isNewStep && r.play.KillMove != nil && r.play.KillMove(move, after.Operation.Step)
		}
	case *api.Rollout:
		before, _ := d.Before.(*api.Rollout)
		return r.decideKill(before, after)
	}
	return false
}
