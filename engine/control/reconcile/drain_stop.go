package reconcile

import (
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
			if !s.stopsInPlace(t) || s.keptBy(t) == "" && !slices.ContainsFunc(s.tasks[slot.Id], fitsNowhere) {
				continue
			}
			why := phrase.NodeDrained(s.node(t.NodeId).Name)
			if wait := s.awaitsStop(t, len(slots)); wait != nil {
				s.explainOnce(t, &api.Wait{ReasonPhrase: phrase.Because(why, wait), Since: stamp(s.now)})
			} else {
				s.release(t, why, false)
			}
		}
	}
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
func (s *service) awaitsStop(t *api.Task, busy int) *api.Phrase {
	if s.spare < 0 || s.spare == 0 && s.serving(t) {
		_, out := s.view.Peers(s.svc.Id, []string{t.SlotId})
		return phrase.TooFewReady(s.svc.Id, s.view.MinAvailable(s.svc, busy+s.quiet.all), out)
	}
	for _, other := range s.view.TasksOn(t.NodeId) {
		svc := s.view.Service(other.ServiceId)
		if state.Live(other) && svc.GetStack() == s.svc.Stack && dependsOn(svc, s.svc.Name) {
			return phrase.StopsAfterClient(other.SlotId)
		}
	}
	return nil
}
