package reconcile

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// `orch node drain --stop` stops the tasks that can't leave their node. Nothing records that: the next task of such a
// slot simply finds no node until the drain ends. Stop-first tasks without data are stopped as a Move.

// stopStranded stops the tasks that can't leave a node which is drained with --stop, or sets their waits.
func (s *service) stopStranded(slots []*api.Slot) {
	for _, slot := range slots {
		for _, t := range s.tasks[slot.Id] {
			if !s.stopsInPlace(t) || !s.isStranded(t) {
				continue
			}
			why := phrase.NodeDrained(s.node(t.NodeId).Name)
			if wait := s.awaitsStop(t, len(slots)); wait != nil {
				s.explainOnce(t, &api.Wait{ReasonPhrase: phrase.Because(why, wait), Since: stamp(s.now)})
			} else {
				s.release(t, why, true)
			}
		}
	}
}

// isStranded reports whether a task's data, or the lack of another node that fits, keeps its slot on its node.
func (s *service) isStranded(t *api.Task) bool {
	return s.keptBy(t) != "" || slices.ContainsFunc(s.tasks[t.SlotId], fitsNowhere)
}

// strandedWith returns the ids of a task's slot, and of the others that last ran on its node and can't leave it.
func (s *service) strandedWith(t *api.Task) []string {
	ids := []string{t.SlotId}
	for id, tasks := range s.tasks {
		placed := state.Latest(slices.DeleteFunc(slices.Clone(tasks), func(o *api.Task) bool { return o.NodeId == "" }))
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

// stopsInPlace reports whether a task has to stop if it can't leave its node. One whose anchor is leaving can follow.
func (s *service) stopsInPlace(t *api.Task) bool {
	n := s.node(t.NodeId)
	if !n.GetDrainStops() || n.Status != api.NodeUp || !state.Wanted(t) || s.view.MovedRow(t.SlotId).Busy() {
		return false
	}
	anchor := s.Near[t.SlotId].Slot
	return anchor == "" || s.keptBy(t) != "" ||
		!slices.ContainsFunc(s.view.TasksIn(spec.ServiceID(s.svc.Stack, anchor)), func(other *api.Task) bool {
			return state.Wanted(other) && other.NodeId != "" && other.NodeId != n.Id
		})
}

// awaitsStop returns why a drain can't stop a task yet, or nil. busy is how many slots the plan has.
//
// A task that isn't ready only stops if enough others are. It may just lack the quorum that the drain would take for
// good. Tasks that depend on it go first, as their successors couldn't start without it.
//
// Replicas that can't leave the node would wait for each other forever. They stop together once all others are ready,
// unless the service sets min_available, or they have their own data and may be needed for the quorum of others.
func (s *service) awaitsStop(t *api.Task, busy int) *api.Phrase {
	if s.spare < 0 || s.spare == 0 && s.serving(t) {
		least := s.view.MinAvailable(s.svc, busy+s.quiet.all)
		serving, out := s.view.Peers(s.svc.Id, s.strandedWith(t))
		others := len(serving) + len(out)
		hasOwnData := len(s.view.CopyOn(s.keptBy(t), t.NodeId).GetSlots()) == 1
		stopsTogether := s.svc.Spec.GetUpdate().GetMinAvailable() == "" && (others == 0 || !hasOwnData)
		switch {
		case !stopsTogether && others < least:
			return phrase.NeverSpared(s.svc.Id, least, s.svc.Stack)
		case !stopsTogether || len(out) > 0 || len(serving) >= least || cmp.Or(s.stopsOn, t.NodeId) != t.NodeId:
			return phrase.TooFewReady(s.svc.Id, least, out)
		}
	}
	for _, other := range s.view.TasksOn(t.NodeId) {
		svc := s.view.Service(other.ServiceId)
		if state.Live(other) && svc.GetStack() == s.svc.Stack && dependsOn(svc, s.svc.Name) {
			return phrase.StopsAfterClient(other.SlotId)
		}
	}
	s.stopsOn = cmp.Or(s.stopsOn, t.NodeId) // the view doesn't show this plan's stops
	return nil
}
