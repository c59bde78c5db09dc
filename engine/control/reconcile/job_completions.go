package reconcile

import (
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A run of a job has one slot for each of its completions, numbered from 1. It succeeds once a task has completed in
// each of them, and fails once one of them has used up its retries.

func (s *service) completionCount() int { return int(max(s.svc.Spec.Job.GetCompletions(), 1)) }

// isCompletion reports whether a slot is one of the job's completions.
func (s *service) isCompletion(slot *api.Slot) bool {
	n, err := strconv.Atoi(slot.Key)
	return err == nil && n >= 1 && n <= s.completionCount()
}

// planCompletions starts the next tasks of a run, or ends the run.
func (s *service) planCompletions(run *api.JobRun) {
	keys := make([]string, s.completionCount())
	for i := range keys {
		keys[i] = strconv.Itoa(i + 1)
	}
	s.setAnchors(keys) // with `near`, this tells placement which node each slot follows

	isOfOtherRun := func(t *api.Task) bool { return state.Live(t) && t.Run != run.Number }
	var completed, running int
	var startable []*api.Slot
	for _, key := range keys {
		slot := s.ensureSlotOfRun(key, run)
		s.stopTasks(slot.Id, phrase.NewerRun, isOfOtherRun)
		// A task also stops if its data has been moved or replaced. That uses up no retry. It stays live until its
		// agent reports its end, so it counts as running below.
		s.stopMismatched(slot.Id)
		// This slot gets its task once the earlier run's has ended. The tasks of other slots wait in placeOrWait.
		if slices.ContainsFunc(s.tasks[slot.Id], isOfOtherRun) {
			continue
		}
		attempts := s.attemptsIn(slot.Id, run.Number)
		switch {
		case attempts.hasCompleted:
			completed++
		case len(attempts.live) > 0:
			running++
			s.superviseAttempts(slot, attempts.live)
		case len(attempts.failed) > int(s.svc.Spec.Job.GetRetries()):
			s.endRun(run, api.OutcomeFailed, whyRunFailed(attempts.failed))
			return
		default:
			startable = append(startable, slot)
		}
	}
	if completed == len(keys) {
		s.endRun(run, api.OutcomeSucceeded, nil)
		return
	}
	parallelism := int(max(s.svc.Spec.Job.GetParallelism(), 1))
	for _, slot := range startable {
		if running >= parallelism { // a release may have lowered it during the run
			return
		}
		running++
		s.createTask(slot)
	}
}

// ensureSlotOfRun returns the slot with a key, after creating it or taking it over from an earlier run.
func (s *service) ensureSlotOfRun(key string, run *api.JobRun) *api.Slot {
	id := state.SlotID(s.svc.Id, key)
	old := s.slot[id]
	if old != nil && old.Run == run.Number && old.Version == run.Version {
		return old
	}
	slot := &api.Slot{
		Id: id, ServiceId: s.svc.Id, Key: key, Version: run.Version, Run: run.Number, Attempts: old.GetAttempts(),
	}
	s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
	return slot
}

// runAttempts has the tasks of one slot in one run, oldest first.
type runAttempts struct {
	hasCompleted bool
	live, failed []*api.Task
}

func (s *service) attemptsIn(slot string, run uint64) runAttempts {
	var attempts runAttempts
	for _, t := range s.tasks[slot] {
		if t.Run != run {
			continue
		}
		switch {
		case state.Live(t):
			attempts.live = append(attempts.live, t)
		case t.Status.GetState() == api.TaskState_TASK_STATE_COMPLETE:
			attempts.hasCompleted = true
		case s.usesUpAttempt(t):
			attempts.failed = append(attempts.failed, t)
		}
	}
	return attempts
}

// usesUpAttempt reports whether a task that has ended without completing counts against the job's retries.
func (s *service) usesUpAttempt(t *api.Task) bool {
	if t.Status.GetState() == api.TaskState_TASK_STATE_FAILED {
		return true
	}
	// An interrupted task may have done any part of its work, which matters to a job that must not run twice. A task
	// has left too late if leaveRuntime stopped it, but it started before its node heard of that.
	wasInterrupted := t.Status.GetState() == api.TaskState_TASK_STATE_LOST || hasLeftTooLate(t)
	return wasInterrupted && spec.AtMostOne(s.svc.Spec)
}

// whyRunFailed returns the reason of a run in which these attempts of a slot have failed.
func whyRunFailed(failed []*api.Task) *api.Phrase {
	newest := last(failed)
	switch {
	case newest.Status.State == api.TaskState_TASK_STATE_LOST:
		return phrase.LostWithNode(newest.Id)
	case hasLeftTooLate(newest):
		return phrase.StoppedTooLate(newest.Id)
	case len(failed) > 1:
		return afterFailure(newest, phrase.AttemptsFailed(len(failed)))
	}
	return afterFailure(newest, phrase.AttemptFailed)
}

// superviseAttempts handles the live tasks of a job's slot, oldest first. There is usually one. If its node is down, it
// gets a successor.
func (s *service) superviseAttempts(slot *api.Slot, live []*api.Task) {
	first := live[0]
	var successor *api.Task
	if len(live) > 1 {
		successor = last(live)
	}
	// The node may be unable to start the task. If its runtime is broken, leaveRuntime may stop the task, so that the
	// next attempt goes elsewhere. If a volume blocks it, it only gets a wait. Both calls may set a wait, so they come
	// before the test of hasNewWait.
	s.leaveRuntime(slot, first)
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
	case s.isAway(first): // its node has been down, or unable to observe it, for reschedule_after
		s.replaceAttempt(slot, first, successor)
	case successor != nil: // the node has come back in time
		s.stop(successor, phrase.RunsOn(first.Id))
	}
}

// replaceAttempt creates and places the successor of a task that is away, and gives the task up once that has started.
func (s *service) replaceAttempt(slot *api.Slot, away, successor *api.Task) {
	if s.isTied(slot, away) || s.isIrreplaceable(away) {
		return // it can't run elsewhere, or must not run twice, so it waits for its node
	}
	switch {
	case successor == nil:
		s.createTask(slot)
	case hasStarted(successor):
		s.giveUpIfLost(away) // a task that is away and replaceable always counts as lost
	case successor.NodeId == "":
		s.placeOrWait(slot, successor)
	}
}
