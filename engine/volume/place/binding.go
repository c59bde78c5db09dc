package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// partners says which of the other slots that a row lists need the same copy as the task.
type partners int

const (
	onlyTwin partners = iota // web.2+ for web.2, and the reverse
	allListedSlots
)

// partners returns who must stay together. Replicas that may each have a copy only share a row by chance.
func (vol *taskVolume) partners() partners {
	if vol.oneCopy {
		return allListedSlots
	}
	return onlyTwin
}

// isBinding reports whether a row ties the task to its node, because it has data or is about to get some. The typical
// row that doesn't is left from a task that was placed, but never started. The next task may go elsewhere.
func (s *search) isBinding(row *api.Volume, who partners) bool {
	if !isUntouched(row) {
		return true
	}
	hasPartner := s.hasPartnerOn(row, who)
	if row.Exists {
		// The task stays even with an empty copy, unless that host has kept tasks of this version from starting.
		// Even then it stays with a partner, as the two need the same copy.
		return hasPartner || !s.hasFailedToStartOn(row.NodeId)
	}
	return hasPartner && s.canJoinPartnerOn(row.NodeId) // the partner is about to create the copy
}

// hasFailedToStartOn reports whether a node's host has kept the task's version from starting, or an earlier attempt of
// the task has failed there before it ran, as when the node can't pull the image.
func (s *search) hasFailedToStartOn(node string) bool {
	if _, hostFaults := s.view.FailuresByNode(s.task.svc.Id, s.task.version); hostFaults[node] > 0 {
		return true
	}
	return slices.ContainsFunc(s.view.TasksIn(s.task.slot), func(t *api.Task) bool {
		hasNeverRun := t.Status.GetState() == api.TaskState_TASK_STATE_FAILED && t.Status.StartedAt == nil
		return hasNeverRun && t.NodeId == node && t.Version == s.task.version
	})
}

// hasPartnerOn reports whether one of the task's partners has a wanted task on a row's node.
func (s *search) hasPartnerOn(row *api.Volume, who partners) bool {
	isWantedThere := func(t *api.Task) bool { return t.NodeId == row.NodeId && state.Wanted(t) }
	for _, slot := range row.Slots {
		if slot == s.task.slot {
			continue
		}
		isPartner := who == allListedSlots || slot == state.OtherKey(s.task.slot)
		if isPartner && slices.ContainsFunc(s.view.TasksIn(slot), isWantedThere) {
			return true
		}
	}
	return false
}

func (s *search) canJoinPartnerOn(nodeID string) bool {
	node := s.view.Node(nodeID)
	return node.GetStatus() == api.NodeUp && node.Availability != api.NodeDrain && !s.isStuckOn(s.task.slot, nodeID)
}

// isStuckOn reports whether a node's host has kept the newest placed task of a slot from starting. Earlier faults don't
// count. Otherwise two slots that share a row, and have each failed on another node, would pull it back and forth
// forever.
func (l *Ledger) isStuckOn(slot, node string) bool {
	var newest *api.Task
	for _, t := range l.view.TasksIn(slot) {
		if isPlaced(t) && t.Attempt > newest.GetAttempt() {
			newest = t
		}
	}
	return newest.GetNodeId() == node && newest.Status.GetHostFaultSince() != nil
}
