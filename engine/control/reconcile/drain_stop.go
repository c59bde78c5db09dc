package reconcile

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// `orch node drain --stop` stops the stranded tasks, which are those that can't leave their node. Nothing records that:
// the next task of such a slot simply finds no node until the drain ends. For a stop-first task without data, only the
// scheduler will know whether it can leave. So the plan hands it over as a Move (move.go).
//
// A stranded task normally stops only if min_available allows. But suppose that web.1 and web.2 share a volume on node
// a, and one of them has to stay available by default. Once web.1 has stopped, it can't come back, so web.2 would wait
// forever. whyNotStopTogether makes an exception for that case.

// stopStranded stops the tasks that can't leave a node which is drained with --stop, or sets their waits. slots are the
// regular slots that the plan has loaded.
func (s *service) stopStranded(slots []*api.Slot) {
	for _, slot := range slots {
		for _, t := range s.tasks[slot.Id] {
			if !s.stopsIfStranded(t) || !s.isStranded(t) {
				continue
			}
			why := phrase.NodeDrained(s.node(t.NodeId).Name)
			if wait := s.whyDrainCannotStop(t); wait != nil {
				s.setWaitOnce(t, s.newWait(phrase.Because(why, wait)))
			} else {
				s.budget.noteDrainStop(t)
				s.stopRegardless(t, why)
			}
		}
	}
}

// isStranded reports whether a task's data, or the lack of another node that fits, keeps its slot on its node. The
// latter shows in its successor, which an earlier plan has created, and for which the scheduler has found no node.
func (s *service) isStranded(t *api.Task) bool {
	return s.volumeBlockingDrain(t) != "" || slices.ContainsFunc(s.tasks[t.SlotId], fitsNowhere)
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

// fitsNowhere reports whether the scheduler has found no node for a task.
func fitsNowhere(t *api.Task) bool {
	return state.Wanted(t) && t.NodeId == "" && phrase.IsAboutNodes(t.Wait.GetReasonPhrase())
}

// stopsIfStranded reports whether a task has to stop if it can't leave its node.
func (s *service) stopsIfStranded(t *api.Task) bool {
	n := s.node(t.NodeId)
	if !n.GetDrainStops() || n.Status != api.NodeUp || !state.Wanted(t) {
		return false
	}
	if s.view.LastOperationRow(t.SlotId).Busy() {
		return false // the operation on its volumes decides where it runs
	}
	return !s.canFollowAnchor(t)
}

// canFollowAnchor reports whether a task's anchor is leaving for another node, and no volume keeps the task behind.
func (s *service) canFollowAnchor(t *api.Task) bool {
	anchor := s.Near[t.SlotId].Slot
	if anchor == "" || s.volumeBlockingDrain(t) != "" {
		return false
	}
	return slices.ContainsFunc(s.view.TasksIn(spec.ServiceID(s.svc.Stack, anchor)), func(other *api.Task) bool {
		return state.Wanted(other) && other.NodeId != "" && other.NodeId != t.NodeId
	})
}

// whyDrainCannotStop returns why a drain can't stop a task yet, or nil if it can.
func (s *service) whyDrainCannotStop(t *api.Task) *api.Phrase {
	// If too few tasks serve, even one that isn't ready stays: it may only lack a quorum, which stopping it would put
	// out of reach.
	breaksBounds := s.budget.stops < 0 || (s.budget.stops == 0 && s.isServing(t))
	if breaksBounds {
		if why := s.whyNotStopTogether(t); why != nil {
			return why
		}
	}
	// The drain also affects the node's tasks that depend on this one. They go first, as their successors couldn't
	// start without it.
	for _, other := range s.view.TasksOn(t.NodeId) {
		svc := s.view.Service(other.ServiceId)
		if state.Live(other) && svc.GetStack() == s.svc.Stack && dependsOn(svc, s.svc.Name) {
			return phrase.StopsAfterClient(other.SlotId)
		}
	}
	return nil
}

// whyNotStopTogether returns why a task can't use the exception from the bounds, or nil if it can. The replicas that
// can't leave one node would wait for each other forever, so they stop together once all others serve.
func (s *service) whyNotStopTogether(t *api.Task) *api.Phrase {
	minAvailable := s.view.MinAvailable(s.svc, s.budget.replicas)
	// The peers are the replicas that aren't stranded on this node.
	serving, unavailable := s.view.Peers(s.svc.Id, s.strandedWith(t))
	peers := len(serving) + len(unavailable)
	tooFewReady := phrase.TooFewReady(s.svc.Id, minAvailable, unavailable)

	// Only the default of min_available gives way, and not for a replica that the others may need for their quorum. A
	// replica with a volume to itself is taken for such a member, as in a replicated database.
	volume := s.view.CopyOn(s.volumeBlockingDrain(t), t.NodeId) // nil if the task has none
	hasOwnData := len(volume.GetSlots()) == 1
	mayBeInQuorum := hasOwnData && peers > 0
	if s.hasMinAvailable() || mayBeInQuorum {
		// Even if all peers served, they would be too few, so the reason says that waiting won't help.
		if peers < minAvailable {
			return phrase.NeverSpared(s.svc.Id, minAvailable, s.svc.Stack)
		}
		return tooFewReady
	}
	if len(unavailable) > 0 {
		return tooFewReady
	}
	// The peers are enough to keep the bounds, so no exception is needed. The shortage will pass, as when a peer serves
	// but isn't in rotation yet.
	if len(serving) >= minAvailable {
		return tooFewReady
	}
	if s.budget.stoppingNode != "" && s.budget.stoppingNode != t.NodeId {
		return tooFewReady // this plan stops peers on another node, which the view still shows as serving
	}
	return nil
}

// noteDrainStop records that a drain may stop a task, so that the plan makes no exception on another node.
func (b *budget) noteDrainStop(t *api.Task) { b.stoppingNode = cmp.Or(b.stoppingNode, t.NodeId) }
