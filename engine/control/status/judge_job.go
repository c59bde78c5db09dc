package status

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// judgeJob derives the state of a job from one of its runs.
func (s *summary) judgeJob() {
	run := s.shownRun()
	// For a job, Running includes the tasks that have yet to start, and Ready counts the completions.
	s.Running = int32(s.tally.liveTasks)
	s.Ready = s.completionsOf(run)

	isOnDemand := s.svc.Spec.Job.GetOnDemand()
	switch {
	case run == nil && isOnDemand:
		s.setConverged(api.ServiceIdle, "runs when a rollout or an operator starts it")
	case run == nil || run.Outcome == api.OutcomeMissed: // a missed run has never started
		s.judgeBeforeRun()
	case s.view.IsFinishingRun(s.svc):
		s.judgeRun(run)
		if s.Reason == "" { // what a task waits for matters more
			s.Reason = finishingRunText(s.view, s.svc) // as a warning, doctor would count it as a problem
			s.FinishesOldRun = true
		}
	case run.Version != s.svc.Version && !isOnDemand: // its new version has yet to run
		s.judgeBeforeRun()
	default:
		s.judgeRun(run)
	}
	if isOnDemand { // the rollouts that run it report its outcome, so no client waits for the job itself
		s.Converged = true
		s.Failed = false
	}
}

// shownRun returns the run that a job's status describes, or nil. That is the declared run, because an operator's run
// must neither hold up nor fail a release. But no release waits for a job that runs on demand or on a schedule, so such
// a job shows any run that is in progress.
func (s *summary) shownRun() *api.JobRun {
	isAwaited := !s.svc.Spec.Job.GetOnDemand() && !s.isScheduled()
	if active := state.ActiveRun(s.svc); active != nil && !isAwaited {
		return active
	}
	return state.DeclaredRun(s.svc)
}

// completionsOf returns how many completions a run, which may be nil, has reached.
func (s *summary) completionsOf(run *api.JobRun) int32 {
	if run == s.svc.Run {
		return int32(s.tally.completedSlots)
	}
	// The slots belong to an operator's later run, so only the outcome is known.
	if run.GetOutcome() == api.OutcomeSucceeded {
		return s.Want
	}
	return 0
}

func (s *summary) isScheduled() bool { return s.svc.Spec.Job.GetSchedule() != "" }

func (s *summary) judgeBeforeRun() {
	if !s.isScheduled() {
		s.State = api.ServiceWaiting
		return
	}
	s.setConverged(api.ServiceScheduled, s.nextRunText())
}

// nextRunText returns when a scheduled job runs next, or why it doesn't.
func (s *summary) nextRunText() string {
	if s.view.IsRehearsal() {
		return phrase.Text(phrase.Rehearsal)
	}
	next := nextRunAt(s.svc, s.now)
	if next == nil {
		return s.Reason
	}
	when := next.AsTime().Format(time.RFC3339)
	if next.AsTime().Before(s.now) { // the stack has just been started, for example, or its data is being moved
		return "its next run has been due since " + when
	}
	return "runs next at " + when
}

func (s *summary) judgeRun(run *api.JobRun) {
	switch run.Outcome {
	case api.OutcomeSucceeded:
		s.setConverged(api.ServiceCompleted, "")
		if phrase.Same(run.ReasonPhrase, phrase.SkippedInRollback) { // it has succeeded without any task
			s.Ready = s.Want
			s.Reason = phrase.Reason(run)
		}
	case api.OutcomeFailed, api.OutcomeCancelled:
		// The failure is shown, but fails no release: the job runs again, or an operator's rollback goes on without it.
		if s.isScheduled() || s.svc.Tolerated { // Tolerated: such a rollback has set the job's version
			s.setConverged(api.ServiceFailed, phrase.Reason(run))
		} else {
			s.setFailed(api.ServiceFailed, phrase.Reason(run))
		}
	default: // the run is in progress
		s.State = api.ServiceRunning
		if s.Running == 0 || s.tally.waitForLostTask != "" {
			s.State = api.ServiceWaiting
		}
		s.Converged = s.isScheduled() // no release waits for a scheduled run
	}
}
