package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// `orch node drain --stop` stops the stranded tasks, which are those that can't leave their node. Nothing records that:
// the next task of such a slot simply finds no node until the drain ends. For a stop-first task without data, only the
// scheduler will know whether it can leave. So the plan hands it over as a Move (move.go).

// stopStranded stops the tasks that can't leave a node which is drained with --stop, or sets their waits. slots are the
// regular slots that the plan has loaded.
func (s *service) stopStranded(slots []*api.Slot) {
	for _, slot := range slots {
		for _, t := range s.tasks[slot.Id] {
			if !s.stopsIfStranded(t) || !s.isStranded(t) {
				continue
			}
			why := phrase.NodeDrained(s.node(t.NodeId).Name)
			if wait := s.admitDrainStop(t); wait != nil {
				s.setWaitOnce(t, s.newWait(phrase.Because(why, wait)))
			} else {
				s.stopRegardless(t, why) // admitDrainStop has checked the bounds
			}
		}
	}
}

// isStranded reports whether a task's data, or the lack of another node that fits, keeps its slot on its node. The
// latter shows in its successor, which an earlier plan has created, and for which the scheduler has found no node.
func (s *service) isStranded(t *api.Task) bool {
	return s.volumeBlockingDrain(t) != "" || slices.ContainsFunc(s.tasks[t.SlotId], fitsNowhere)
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
	return !s.canFollowAnchor(t) // if it can, `near` replaces it on the anchor's new node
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
