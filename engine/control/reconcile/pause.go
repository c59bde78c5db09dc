package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A paused service (state.Pause) stops its tasks, whatever min_available says. Its slots then get new tasks as usual,
// which wait until the pause is over. So nothing has to be undone if a restore fails.

func (s *service) pause() state.Pause {
	return s.paused.get(func() state.Pause { return s.view.PauseOf(s.svc) })
}

func (s *service) isPaused() bool { return s.pause().Row != nil }

func (s *service) isStoppingForPause() bool { return len(s.pause().Stopping) > 0 }

// pauseWait returns the wait of a paused service's tasks, or nil.
func (s *service) pauseWait() *api.Wait {
	row := s.pause().Row
	switch {
	case row == nil:
		return nil
	case row.Pause == nil:
		return s.commitWait(row)
	case row.Pause.Stopping:
		return s.newWait(phrase.AwaitsPausedTasks)
	}
	if deadline := row.Pause.Deadline.AsTime(); s.now.Before(deadline) {
		s.wakeAt(deadline)
		return s.newWait(phrase.AwaitsDatabase(row.Id))
	}
	return s.newWait(phrase.DatabaseIsOverdue(row.Id, row.Stack()))
}

// stopForPause stops the tasks of a slot once it is their turn, and reports whether it has stopped any.
func (s *service) stopForPause(slot *api.Slot) (done bool) {
	mustStop := func(t *api.Task) bool { return state.Wanted(t) && state.MayRun(t) }
	if !s.isStoppingForPause() || !slices.ContainsFunc(s.tasks[slot.Id], mustStop) || s.awaitsPausedClients() {
		return false
	}
	s.stopTasks(slot.Id, phrase.StopsForPause(s.pause().Row.Id), mustStop)
	return true
}

// awaitsPausedClients reports whether a paused service that may be using this one has yet to stop. Any service may use
// a database, even without depends_on.
func (s *service) awaitsPausedClients() bool {
	databases := s.view.PausingVolumes()
	for _, id := range s.pause().Stopping {
		other := s.view.Service(id)
		if other == nil {
			continue
		}
		mayUseDatabase := s.view.IsServerOf(s.svc, databases...) && !s.view.IsServerOf(other, databases...)
		isClient := mayUseDatabase || dependsOn(other, s.svc.Name)
		if isClient && slices.ContainsFunc(s.view.TasksOf(id), s.view.IsStoppable) {
			return true
		}
	}
	return false
}

// isInterruptedByUndelete reports whether a job's run has begun on data that an undelete has replaced.
func (s *service) isInterruptedByUndelete(run *api.JobRun) bool {
	hasBegun := func(t *api.Task) bool { return t.Run == run.Number && t.NodeId != "" }
	return s.isStoppingForPause() && slices.ContainsFunc(s.Tasks, hasBegun)
}
