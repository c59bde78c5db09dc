package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// This file is about the drain of a task, not of a node. A task that is told to stop first leaves the endpoint table,
// by which nodes route connections. That change has a number, Task.epoch. Nodes report which epoch they have applied,
// and what is still in flight to the task (s.followed). Its agent only stops the task once it is marked as drained.

// applyTimeout is how long a node may take to apply an epoch before it is no longer waited for. A
// node that is cut off is down far sooner.
const applyTimeout = 15 * time.Second

// finishDrains marks the stopping tasks that have drained, which lets their agents stop them.
func (s *service) finishDrains() {
	usesFullPeriod := s.usesFullDrainPeriod()
	for _, t := range s.Tasks {
		isDraining := t.Desired == api.TaskDesired_TASK_DESIRED_STOP && !t.Drained && state.Live(t)
		if isDraining {
			s.finishDrain(t, usesFullPeriod)
		}
	}
}

// finishDrain marks a task as drained once no node sends it new connections, and either nothing is in flight to it or
// its drain period is over. Until then, it notes when to look again.
func (s *service) finishDrain(t *api.Task, usesFullPeriod bool) {
	periodEnd := state.DrainEnd(s.view, t)
	isPeriodOver := !s.now.Before(periodEnd)
	// The task may get more time for its requests, and linger then sets its wait.
	mayLinger := isPeriodOver || s.isLeftToFinish(t)
	if mayLinger && s.linger(t) {
		return
	}
	inFlight := s.followed.InFlight[t.Id]
	graceEnd := s.assetsGraceEnd(t)
	keepsAssets := s.now.Before(graceEnd)
	endsEarly := inFlight == 0 && !usesFullPeriod && !keepsAssets
	hasDrained := s.isAppliedEverywhere(t) && (isPeriodOver || endsEarly)

	// A node that never applies the change must not keep the task for ever.
	deadline := span.Later(t.StopSince.AsTime().Add(applyTimeout), periodEnd)
	hasNoNode := s.node(t.NodeId) == nil // it was never placed, or its node was removed
	if hasDrained || !s.now.Before(deadline) || hasNoNode {
		// Cut records how many requests didn't finish in time.
		s.change(&api.TaskChange{Id: t.Id, Drained: true, Cut: inFlight})
		return
	}
	s.AwaitsNodes = true // plan again when the nodes report progress
	if keepsAssets {
		s.wakeAt(graceEnd)
	}
	if isPeriodOver {
		s.wakeAt(deadline)
	} else {
		s.wakeAt(periodEnd)
	}
}

// usesFullDrainPeriod reports whether replaced tasks, which get no more traffic, use up their drain period: a rollback
// of all slots at once is still starting tasks, and none of these waits for room. Stopping containers slows down
// starts, and so prolongs the time in which the bad version serves.
func (s *service) usesFullDrainPeriod() bool {
	if !state.IsRushingBack(s.view.Rollout(s.svc.RolloutId)) {
		return false
	}
	isStarting := false
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if t.Version != s.svc.Version || !state.Wanted(t) {
			continue
		}
		if t.Hold || t.NodeId == "" {
			return false // it may be waiting for an old task to stop
		}
		if !state.Ready(t) {
			isStarting = true
		}
	}
	return isStarting
}

// isAppliedEverywhere reports whether every node has applied the task's newest change in the endpoint table. If not, it
// asks for another plan when the nodes have made progress.
func (s *service) isAppliedEverywhere(t *api.Task) bool {
	if t.Epoch <= s.followed.Applied {
		return true
	}
	s.AwaitsNodes = true
	return false
}
