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
	s.Near = s.anchorsOf(keys)

	isOfOtherRun := func(t *api.Task) bool { return state.Live(t) && t.Run != run.Number }
	var completed, running int
	var startable []*api.Slot
	for _, key := range keys {
		slot := s.ensureSlotOfRun(key, run)
		s.stopTasks(slot.Id, phrase.NewerRun, isOfOtherRun)
		// A task also stops if its data has been moved or replaced. That uses up no retry. It stays live until its
		// agent reports its end, so it counts as running below.
		s.stopOnOutdatedData(slot.Id)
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
			s.superviseAttempts(run, slot, attempts.live)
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
		s.createAttempt(run, slot)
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
	// An interrupted task may have done any part of its work, which matters to a job that must not run twice.
	wasInterrupted := t.Status.GetState() == api.TaskState_TASK_STATE_LOST || startedDespiteStop(t)
	return wasInterrupted && spec.AtMostOne(s.svc.Spec)
}

// whyRunFailed returns the reason of a run in which these attempts of a slot have failed.
func whyRunFailed(failed []*api.Task) *api.Phrase {
	newest := last(failed)
	switch {
	case newest.Status.State == api.TaskState_TASK_STATE_LOST:
		return phrase.LostWithNode(newest.Id)
	case startedDespiteStop(newest):
		return phrase.StoppedTooLate(newest.Id)
	case len(failed) > 1:
		return afterFailure(newest, phrase.AttemptsFailed(len(failed)))
	}
	return afterFailure(newest, phrase.AttemptFailed)
}
