package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A job has at most one run in progress, which is stored in its service's row. A plan continues that run or starts the
// run that is due (job_due.go), and then plans the run's tasks (job_completions.go).
//
// Starting or ending a run only adds a change to the plan: s.svc keeps the stored run throughout. Ending a run
// doesn't stop its tasks either. They stop once planJob finds no run, or a newer one, which is usually in the next
// plan.

// planJob runs the completions of a job: once for each version, on its schedule, or when a rollout or an operator asks.
func (s *service) planJob() {
	run := s.continueRun()
	if run == nil {
		// With concurrency "replace", the next run has to start in the plan that cancels the old one. Once the old
		// run's end is stored, NextRun continues from there, and would skip the time that is due now.
		s.svc = s.view.Service(s.svc.Id) // a new run has the declared policy, whichever the old one had
		run = s.startDueRun()
	}
	if run == nil {
		for _, id := range s.slotIDs {
			s.stopTasks(id, phrase.RunEnded, state.Live)
		}
		return
	}
	// The run that was due has missed its starting_deadline, and was only recorded. The next run may be due already.
	if run.Outcome != "" {
		s.wakeAt(s.now)
		return
	}
	// A release has changed the job during a run that can't outlast it. This isn't a case of whyCancel, because the
	// history shows such a run as failed, and the next run is left to the next plan [job_new_version_under_way].
	if run.Version != s.svc.Version && !s.view.IsFinishingRun(s.svc) {
		s.endRun(run, api.OutcomeFailed, phrase.NewerVersion)
		return
	}
	if run.Deadline != nil {
		if !s.now.Before(run.Deadline.AsTime()) {
			s.endRun(run, api.OutcomeFailed, s.whyTimedOut(run))
			return
		}
		s.wakeAt(run.Deadline.AsTime())
	}
	s.planCompletions(run)
	for _, id := range s.slotIDs {
		if !s.isCompletion(s.slot[id]) { // completions decreased, or the service wasn't a job before
			s.vacate(s.slot[id])
		}
	}
}

// continueRun returns the run in progress. It returns nil if there is none, or if it had to cancel that run.
func (s *service) continueRun() *api.JobRun {
	run := state.ActiveRun(s.svc)
	if run == nil {
		return nil
	}
	if why := s.whyCancel(run); why != nil {
		s.endRun(run, api.OutcomeCancelled, why)
		return nil
	}
	return run
}

// whyCancel returns why the engine cancels the run in progress, or nil. An operator's cancellation happens in Apply.
func (s *service) whyCancel(run *api.JobRun) *api.Phrase {
	switch {
	case s.isReplacedByNextRun():
		return phrase.ReplacedByNextRun
	case s.isJobDataRewinding():
		// A rollback is restoring a snapshot of the job's volume. The run's next attempt would change the data again.
		return phrase.DataGoesBack
	case s.isInterruptedByUndelete(run):
		// Merely stopping its task would repeat it, so a migration of the restored data would run on the previous data.
		return phrase.DataReplaced(s.pause().Row.Id)
	case run.Trigger == api.TriggerSchedule && s.view.IsRehearsal():
		return phrase.Rehearsal // it was in progress during the backup from which this cluster was restored
	}
	return nil
}

// startDueRun records and returns the run that is due, or nil.
func (s *service) startDueRun() *api.JobRun {
	run := s.dueRun()
	if run != nil {
		s.Changes.Services = append(s.Changes.Services, &api.ServiceChange{Id: s.svc.Id, Run: run})
	}
	return run
}

// whyTimedOut returns the reason of a run whose deadline has passed, with its cause if one is known.
func (s *service) whyTimedOut(run *api.JobRun) *api.Phrase {
	timeout := s.svc.Spec.Job.Timeout.AsDuration()
	timedOut := phrase.TimedOut(timeout)
	for _, t := range s.Tasks {
		// The job must not run twice, and this task may still be running on a node that is down. It counts even if it
		// belongs to an earlier run, because it has then kept this run's tasks from starting.
		if s.mustEndFirst(t) && s.isUnreachable(t) {
			return phrase.Because(timedOut, s.whyUnknown(t))
		}
	}
	for _, t := range s.Tasks {
		// Only this run's own tasks can have spent its time waiting.
		if t.Run != run.Number || !state.Live(t) {
			continue
		}
		if cause := s.whyDelayed(t, timeout); cause != nil {
			return phrase.Because(timedOut, cause)
		}
	}
	return timedOut
}

// whyDelayed says that a task is still waiting, or has spent at least a tenth of its run's timeout waiting. Otherwise
// it returns nil.
func (s *service) whyDelayed(t *api.Task, timeout time.Duration) *api.Phrase {
	if t.NodeId == "" && t.Wait != nil {
		return phrase.StillWaiting(t.Id, phrase.ReasonOf(t.Wait))
	}
	if t.Status.GetStartedAt() == nil {
		return nil
	}
	created := t.CreatedAt.AsTime()
	started := t.Status.StartedAt.AsTime()
	waited := started.Sub(created).Truncate(time.Second)
	if waited <= 0 || waited < timeout/10 {
		return nil
	}
	why := phrase.WaitedToStart(t.Id, waited)
	n := s.node(t.NodeId)
	since := n.GetStatusSince().AsTime()
	// If the node came up between the task's creation and its start, the node is the likely cause of the delay.
	cameUpMeanwhile := n.GetStatus() == api.NodeUp && since.After(created) && !since.After(started)
	if cameUpMeanwhile {
		return phrase.Because(why, phrase.NodeWasNotUp(n.Name))
	}
	return why
}

// endRun records the outcome of a run, and asks for another plan at once, which stops the run's remaining tasks.
func (s *service) endRun(run *api.JobRun, outcome string, reason *api.Phrase) {
	run = state.EndRun(s.view, s.svc.Id, run, outcome, reason, stamp(s.now))
	run.Skipped = s.countSkipped(run)
	s.Changes.Services = append(s.Changes.Services, &api.ServiceChange{Id: s.svc.Id, Run: run})
	s.wakeAt(s.now)
}
