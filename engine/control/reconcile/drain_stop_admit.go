package reconcile

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A drain with --stop normally only stops a stranded task, which can't leave its node, if min_available allows. But
// suppose that web.1 and web.2 share a volume on node a, and one of them has to stay available by default. Once web.1
// has stopped, it can't come back, so web.2 would wait forever. As an exception, such replicas stop together.

// admitDrainStop returns why a drain can't stop a task yet. If it can, admitDrainStop returns nil and notes the node,
// so that this plan makes no exception on another one.
func (s *service) admitDrainStop(t *api.Task) *api.Phrase {
	// If too few tasks serve, even one that isn't ready stays: it may only lack a quorum, which stopping it would put
	// out of reach.
	isShort := s.budget.stops < 0
	wouldBeShort := s.budget.stops == 0 && s.isServing(t)
	if isShort || wouldBeShort {
		if why := s.whyNoException(t); why != nil {
			return why
		}
	}
	// The node's tasks that depend on this one go first, as their successors couldn't start without it.
	if client := s.dependentTaskOn(t.NodeId); client != nil {
		return phrase.StopsAfterClient(client.SlotId)
	}
	if s.budget.stoppingNode == "" {
		s.budget.stoppingNode = t.NodeId
	}
	return nil
}

// dependentTaskOn returns a live task on a node whose service depends on this one, or nil.
func (s *service) dependentTaskOn(node string) *api.Task {
	for _, t := range s.view.TasksOn(node) {
		svc := s.view.Service(t.ServiceId)
		if state.Live(t) && svc.GetStack() == s.svc.Stack && dependsOn(svc, s.svc.Name) {
			return t
		}
	}
	return nil
}

// whyNoException returns why min_available applies to a stranded task, or nil if the task may stop in spite of it.
func (s *service) whyNoException(t *api.Task) *api.Phrase {
	minAvailable := s.view.MinAvailable(s.svc, s.budget.replicas)
	// The peers are the replicas that aren't stranded on this node.
	serving, unavailable := s.view.Peers(s.svc.Id, s.strandedWith(t))
	peers := len(serving) + len(unavailable)
	awaitPeers := phrase.TooFewReady(s.svc.Id, minAvailable, unavailable)
	if peers >= minAvailable {
		return awaitPeers // no exception is needed: the task can stop once enough of them are in rotation
	}

	// Waiting won't satisfy min_available. But only its default gives way, and not for what looks like a member of a
	// replicated database, which the peers may need for their quorum.
	mayBeInQuorum := peers > 0 && s.hasVolumeToItself(t)
	if s.hasMinAvailable() || mayBeInQuorum {
		return phrase.NeverSpared(s.svc.Id, minAvailable, s.svc.Stack)
	}
	// Only one node's replicas may be down at a time. Peers that this plan stops still count as serving in the view.
	isStoppingPeers := s.budget.stoppingNode != "" && s.budget.stoppingNode != t.NodeId
	if len(unavailable) > 0 || isStoppingPeers {
		return awaitPeers
	}
	return nil
}

// hasVolumeToItself reports whether a task is kept on its node by a volume that no other slot uses.
func (s *service) hasVolumeToItself(t *api.Task) bool {
	volume := s.view.CopyOn(s.volumeBlockingDrain(t), t.NodeId) // nil if there is none
	return len(volume.GetSlots()) == 1
}

// strandedWith returns the ids of a task's slot, and of the others that last ran on its node and can't leave it. They
// are in any order, and may repeat.
func (s *service) strandedWith(t *api.Task) []string {
	ids := []string{t.SlotId}
	for id, tasks := range s.tasks {
		placed := state.Latest(placedTasks(tasks))
		if placed.GetNodeId() == t.NodeId && s.isStranded(placed) {
			ids = append(ids, id)
		}
	}
	return ids
}
