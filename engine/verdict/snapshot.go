package verdict

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// obstacleOfSnapshots returns the fault that keeps a rollout, which may be nil, from getting the snapshots that it
// needs now, or the zero value.
func (s service) obstacleOfSnapshots(r *api.Rollout) fact {
	for _, row := range volumesnapshot.PendingRows(s.view, r) {
		if why := s.obstacleOfSnapshot(row); why.cause != nil {
			why.cause.Text = phrase.Text(phrase.AwaitsSnapshot(row.Id)) + ": " + why.cause.Text
			return why
		}
	}
	return fact{}
}

func (s service) obstacleOfSnapshot(row *api.Volume) fact {
	if node := s.view.Node(row.NodeId); node.GetStatus() == api.NodeDown {
		return fact{onNode(api.CauseNodeDown, node.Name, phrase.Text(phrase.AwaitsNode(node.Name))), node.StatusSince}
	}
	// A release doesn't end an operation that is committed, and the snapshot only begins after that.
	if row.Busy() {
		return s.obstacleOfOperation(row.Operation)
	}
	return fact{}
}

// obstacleOfHeldJob returns the fault of a snapshot that has to be complete before a job runs, or the zero value.
func (s service) obstacleOfHeldJob() fact {
	if wait, _ := volumesnapshot.HoldsJob(s.view, s.row); wait == nil {
		return fact{}
	}
	for _, other := range s.view.ServicesOf(s.row.Stack) {
		if why := s.obstacleOfSnapshots(s.view.Rollout(other.RolloutId)); why.cause != nil {
			return why
		}
	}
	return fact{}
}
