package reconcile

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// isSteady reports whether each slot has one task that serves, or has ended for good.
func (s *service) isSteady(slots []*api.Slot) bool {
	if len(s.Changes.Create) > 0 || s.skipped.unready > 0 {
		return false
	}
	for _, slot := range slots {
		live := 0
		serves := false
		for _, t := range s.tasks[slot.Id] {
			if state.Live(t) && !state.IsLingering(t) {
				live++
				serves = serves || s.isServing(t)
			}
		}
		if live > 1 || (live == 1 && !serves) {
			return false
		}
	}
	return true
}

// planRebalancing offers the scheduler one marked task from each node. Only the first for which it finds a better node
// moves (see Plan.Spare), and the node's other tasks would get the same response.
func (s *service) planRebalancing(slots []*api.Slot) {
	if s.svc.Spec.Mode != api.ModeReplicated {
		return
	}
	hasMove := map[string]bool{} // by node id
	for _, slot := range slots {
		from := taskToRebalance(s.tasks[slot.Id])
		if from == nil || hasMove[from.NodeId] {
			continue
		}
		next := s.nextTask(slot)
		if s.whyNoSuccessor(slot, next) != nil {
			continue
		}
		stopFirst := s.isStopFirst(slot, []*api.Task{from})
		if stopFirst && !s.canSpare(from) {
			continue // the mark stays until min_available lets the task stop
		}
		if !stopFirst && s.budget.extraTasks <= 0 {
			continue // likewise for max_surge, which tasks that were just scaled away may use up
		}
		hasMove[from.NodeId] = true
		s.Moves = append(s.Moves, Move{
			From: from, Next: next, Why: phrase.Of(from.Move, from.MovePhrase),
			StopFirst: stopFirst, IsRebalancing: true,
		})
	}
}

// taskToRebalance returns the newest live task of a slot if it should move, or nil.
func taskToRebalance(tasks []*api.Task) *api.Task {
	var live *api.Task
	for _, t := range tasks {
		if state.Live(t) {
			live = t
			continue
		}
		// MoveAttempt was the slot's newest attempt when the task was marked.
		if live != nil && endedByItself(t) && t.Attempt > live.MoveAttempt {
			return nil // a successor has failed since then, so the move isn't tried again
		}
	}
	if !state.ShouldMove(live) {
		return nil
	}
	return live
}
