package reconcile

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// planRemoval stops the tasks of a removed service, and deletes its rows once they have ended.
func (s *service) planRemoval() {
	if allEnded := s.stopAll(phrase.ServiceRemoved); !allEnded {
		return
	}
	s.deleteAllTasks()
	// A console needs the row of its service. The consoles' own loop ends the consoles of a removed service.
	if !s.mayComeBack() && len(s.view.ConsolesOf(s.svc.Id)) == 0 {
		s.Changes.DeleteServices = append(s.Changes.DeleteServices, s.svc.Id)
	}
}

// mayComeBack reports whether a removed service is restored if the release that removes it fails.
func (s *service) mayComeBack() bool {
	r := s.view.Underway(s.svc.Stack)
	return state.Step(r, s.svc.Name).GetAction() == api.ActionRemove && !s.view.Stack(s.svc.Stack).GetRemoved()
}

// stopAll stops every task, once the services that depend on this one have stopped theirs.
func (s *service) stopAll(why *api.Phrase) (allEnded bool) {
	if spec.AtMostOne(s.svc.Spec) {
		s.updateReachability() // its tasks aren't given up when their node is down, so they are marked instead
	}
	// The end of a dependent's task causes another plan for this service (see control.Dirty).
	if slices.ContainsFunc(s.view.Needing(s.svc.Id), s.isStoppingDependent) {
		return false
	}
	allEnded = true
	for _, t := range s.Tasks {
		if state.Live(t) {
			allEnded = false
			s.stop(t, why)
			s.giveUpIfLost(t) // no agent would confirm the stop
		}
	}
	// The changes are ordered by task. The sort is stable, so a task's stop stays ahead of its being given up.
	slices.SortStableFunc(s.Changes.Change, func(a, b *api.TaskChange) int { return cmp.Compare(a.Id, b.Id) })
	return allEnded
}

// isStoppingDependent reports whether another service of the stack depends on this one, is shutting down too, and still
// has tasks.
func (s *service) isStoppingDependent(other *api.Service) bool {
	if other.Stack != s.svc.Stack || !dependsOn(other, s.svc.Name) {
		return false
	}
	isStopping := other.Removed || s.isStackStopped()
	// A task that must not run twice is never given up while its node is down, and would keep this service running.
	isAwaited := func(t *api.Task) bool { return state.Live(t) && s.node(t.NodeId).GetStatus() != api.NodeDown }
	return isStopping && slices.ContainsFunc(s.view.TasksOf(other.Id), isAwaited)
}

// deleteAllTasks deletes the rows of all tasks, so that their nodes clean up after them. A stopped stack keeps
// those whose data it needs when it starts again.
func (s *service) deleteAllTasks() {
	for _, t := range s.Tasks {
		if s.svc.Removed || !s.hasHeir(t) {
			s.Changes.DeleteTasks = append(s.Changes.DeleteTasks, t.Id)
		}
	}
}

// minHistory is how many ended tasks of each slot are kept for `orch ps --all` and logs.
const minHistory = 5

// historyLimit returns how many ended tasks each slot keeps. A limit on attempts needs enough of them to count.
func (s *service) historyLimit() int {
	return max(minHistory, int(s.svc.Spec.Restart.GetMaxAttempts())+1, int(s.svc.Spec.Job.GetRetries())+1)
}

// pruneHistory deletes the oldest ended tasks of each slot.
func (s *service) pruneHistory() {
	if s.isShuttingDown() {
		return // all tasks are deleted together, once they have ended
	}
	limit := s.historyLimit()
	for _, id := range s.slotIDs {
		if state.SlotRoleOf(s.slot[id]).IsRemoved() {
			continue // vacate deletes its tasks
		}
		ended := 0
		for _, t := range slices.Backward(s.tasks[id]) {
			if state.Live(t) {
				continue
			}
			ended++
			if ended > limit && !hasServedDuringFailures(t, state.Latest(s.tasks[id])) && !s.hasHeir(t) {
				s.Changes.DeleteTasks = append(s.Changes.DeleteTasks, t.Id)
			}
		}
	}
}

// hasServedDuringFailures reports whether an ended task of another version went on serving while its successors failed.
// Only its end shows when the outage began, so it stays for as long as they keep failing.
func hasServedDuringFailures(t, latest *api.Task) bool {
	if latest.FailingSince == nil || t.Version == latest.Version || t.Status.GetReadySince() == nil {
		return false
	}
	return t.Status.StateSince.AsTime().After(latest.FailingSince.AsTime())
}
