package reconcile

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// superviseAttempts handles the live tasks of a job's slot, oldest first. There is usually one. If its node is down, it
// gets a successor.
func (s *service) superviseAttempts(run *api.JobRun, slot *api.Slot, live []*api.Task) {
	first := live[0]
	var successor *api.Task
	if len(live) > 1 {
		successor = last(live)
	}
	// Both calls may set a wait. If the first stops the task, the steps below only see that in the next plan.
	s.leaveBrokenRuntime(slot, first)
	s.explainBlockedByVolume(first)
	if first.NodeId == "" {
		s.placeOrWait(slot, first)
		return
	}
	// No step of this plan has set the task's wait again, so it is over. For other services, clearStaleWaits does this.
	if first.Wait != nil && !s.hasNewWait[first.Id] {
		s.change(&api.TaskChange{Id: first.Id, ClearWait: true})
	}
	switch {
	case !state.Wanted(first) || s.node(first.NodeId) == nil:
		// The task is stopping, or its node was removed. The slot only gets its next attempt once the task has ended.
		// Normally its agent reports that.
		s.giveUpIfLost(first)
	case s.isUnreachable(first):
		s.replaceAttempt(run, slot, first, successor)
	case successor != nil: // the node has come back in time
		s.stop(successor, phrase.RunsOn(first.Id))
	}
}

// replaceAttempt creates and places the successor of a task that is unreachable, and gives the task up once that has
// started.
func (s *service) replaceAttempt(run *api.JobRun, slot *api.Slot, unreachable, successor *api.Task) {
	if s.isTied(slot, unreachable) || s.mustEndFirst(unreachable) {
		return // it can't run elsewhere, or must not run twice, so it waits for its node
	}
	switch {
	case successor == nil:
		s.createAttempt(run, slot)
	case hasStarted(successor):
		s.giveUpIfLost(unreachable) // a task that is unreachable and replaceable always counts as lost
	case successor.NodeId == "":
		s.placeOrWait(slot, successor)
	}
}

// createAttempt is like createTask for a job. The task gets its run's deadline, once all engines know that field.
func (s *service) createAttempt(run *api.JobRun, slot *api.Slot) {
	t := s.nextTask(slot)
	if t == nil {
		return
	}
	if s.view.Cluster().GetVersion() >= deadlineSet {
		t.Deadline = run.Deadline
	}
	s.addTask(slot, t)
}

// leaveBrokenRuntime stops a job's task that hasn't started in time because its node's runtime is unusable. The next
// attempt goes to another node, or waits for one.
func (s *service) leaveBrokenRuntime(slot *api.Slot, t *api.Task) {
	if !s.mayLeaveRuntime(slot, t) {
		s.explainUnobserved(slot, t) // other faults are in its agent's message
		return
	}
	if why := s.whyStuck(t); why != nil {
		s.stop(t, why)
	}
}

// mayLeaveRuntime reports whether a broken runtime keeps a job's task from starting, and another node could run it.
func (s *service) mayLeaveRuntime(slot *api.Slot, t *api.Task) bool {
	if !s.isUnobserved(t) && t.Status.GetHostFaultSince() == nil {
		return false // its agent reports no trouble
	}
	if s.isUnobserved(t) && s.mayHaveStarted(t) {
		return false // another attempt might do the work twice
	}
	runtime := s.view.Version(s.svc.Id, t.Version).GetTask().GetRuntime()
	// Only a runtime that the node reports as broken keeps the scheduler from choosing the same node again.
	isBroken := spec.RuntimeError(s.node(t.NodeId), runtime) != ""
	return isBroken && !s.isTied(slot, t)
}

// startedDespiteStop reports whether a task that leaveBrokenRuntime has stopped had started before its node heard of
// that. It may have done part of its work, so it uses up an attempt of a job that must not run twice.
func startedDespiteStop(t *api.Task) bool {
	return t.Status.GetStartedAt() != nil && hasLeftFaultyHost(t)
}
