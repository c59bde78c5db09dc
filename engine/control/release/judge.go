package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// A step that has begun is judged by its rollout if it has one, and otherwise by the status of its service. The reason
// that comes with the new state is the failure of a failed step, a note on a step that is done, or the trouble of a
// step that stays begun and may still recover (see isFailing).

// judgeSteps updates the steps that have begun. It only judges those that are failing, or whose services may have
// changed. A failing step needs a fresh verdict, because failHopelessSteps may give it up in this plan.
func (p *plan) judgeSteps(changed []string) {
	hasChanged := make(map[string]bool, len(changed))
	for _, name := range changed {
		hasChanged[name] = true
	}
	for i, s := range p.draft.Steps {
		mayHaveChanged := s.State == api.StepBegun && (isFailing(s) || hasChanged[s.Service])
		if !mayHaveChanged {
			continue
		}
		newState, why := p.judge(s)
		if newState != s.State || !phrase.Same(why, phrase.ReasonOf(s)) {
			judged := withState(s, newState, why)
			judged.Tolerated = newState == api.StepFailed && p.hasFailedWithContinue(s)
			p.putStep(i, judged)
		}
	}
}

// judge returns the new state of a step in progress, and why it fails.
func (p *plan) judge(s *api.ReleaseStep) (state string, why *api.Phrase) {
	svc := p.serviceOf(s)
	// The release doesn't wait until the tasks of a removed service have stopped.
	if s.Action == api.ActionRemove {
		return api.StepDone, nil
	}
	if svc == nil || svc.Removed {
		return api.StepFailed, phrase.StepRemoved
	}
	if ro := p.rolloutOf(s); ro != nil {
		return p.judgeRollout(s, ro)
	}
	if s.Action == api.ActionRollout {
		// The step has no rollout, because the service was changed back before that could start.
		return api.StepDone, nil
	}
	// A job, such as a migration, waits for a snapshot of the data. If that snapshot has failed, the job can never run.
	if _, why := volumesnapshot.HoldsJob(p.view, svc); why != nil {
		return api.StepFailed, why
	}
	// A rollback with data has no rollouts. It stops the outgoing tasks, which have the replaced version or data. They
	// count as ready until they have stopped, so the status can't be trusted before then.
	if p.takesDataBack() && slices.ContainsFunc(p.view.TasksOf(svc.Id), p.view.IsOutgoing) {
		return api.StepBegun, nil
	}
	return p.judgeByStatus(s, svc)
}

// judgeRollout is judge for a step that has a rollout.
func (p *plan) judgeRollout(s *api.ReleaseStep, ro *api.Rollout) (state string, why *api.Phrase) {
	switch ro.Outcome {
	case api.OutcomeSucceeded:
		return p.judgeSucceeded(ro)
	case api.OutcomeRolledBack, api.OutcomeFailed:
		return api.StepFailed, phrase.ReasonOf(ro)
	default:
		// The rollout is in progress or waits for an operator, and its step normally waits with it. But in an
		// operator's rollback, a rollout that has paused after a failure must not hold up the other services.
		hasPausedItself := ro.Outcome != "" && lastOp(ro).GetKind() == api.OpFail
		if hasPausedItself && p.isOperatorRollback(s.Service) {
			return api.StepFailed, phrase.ReasonOf(ro)
		}
		return api.StepBegun, nil
	}
}

// judgeSucceeded is judge for a rollout that has succeeded.
func (p *plan) judgeSucceeded(ro *api.Rollout) (string, *api.Phrase) {
	// Only the return to the new version has succeeded, after the old one had failed too. So the step fails.
	if hasAbandonedRollback(ro) {
		why := phrase.ReasonOf(ro)
		// The reason has two parts: why the service is kept, and the original failure. If the whole release is going to
		// be rolled back, that reports the first part (rollback.go), so the step only gets the second.
		if p.isUndoneOnFailure() {
			_, why = phrase.SplitKept(why)
		}
		return api.StepFailed, why
	}
	// An operator's rollback succeeds even if its jobs fail, and notes them.
	var notes *api.Phrase
	for _, op := range ro.Journal {
		if op.Engine && op.Kind == api.OpRun && !op.Ok {
			notes = phrase.And(notes, phrase.ToleratedInRollback(phrase.ReasonOf(op)))
		}
	}
	return api.StepDone, notes
}

// judgeByStatus is judge for a step without a rollout, such as one that scales a service or runs a job.
func (p *plan) judgeByStatus(s *api.ReleaseStep, svc *api.Service) (state string, why *api.Phrase) {
	current := status.Progress(p.view, svc, p.now)
	// Suppose that a rollback has returned a migration to its old version, which fails on the newer schema. The status
	// excuses such a job: it shows as failed, but has Converged set instead of Failed.
	isExcused := svc.Tolerated
	hasExcusedFailure := isExcused && current.State == api.ServiceFailed
	hasJobFailed := svc.Spec.Mode == api.ModeJob && (current.Failed || hasExcusedFailure)
	switch {
	case hasJobFailed && p.isOperatorRollback(s.Service):
		// An operator's rollback goes on without the job, and only notes its failure.
		return api.StepDone, phrase.ToleratedInRollback(phrase.NamedJobFailed(s.Service, phrase.Quote(current.Reason)))
	case hasJobFailed && isExcused:
		// The job stays excused until its version changes. But if a later release runs it, its failure counts.
		return api.StepFailed, phrase.Quote(current.Reason)
	case current.MonitoredUntil != nil:
		// The tasks are ready, but have to stay so for the `monitor` of the service's update policy.
		p.wake[s.Service] = current.MonitoredUntil.AsTime()
		return api.StepBegun, nil
	case current.Converged:
		return api.StepDone, nil
	case current.Failed && p.view.IsColdStart(p.release):
		// It may recover once the other services have started. See isFailing.
		return api.StepBegun, phrase.Quote(current.Reason)
	case current.Failed:
		return api.StepFailed, phrase.Quote(current.Reason)
	}
	return api.StepBegun, nil
}

// hasFailedWithContinue reports whether a step's rollout has failed under the policy to continue nevertheless.
func (p *plan) hasFailedWithContinue(s *api.ReleaseStep) bool {
	last := lastOp(p.rolloutOf(s))
	return last.GetKind() == api.OpFail && last.Policy == api.OnFailureContinue
}

// lastOp returns the last op of a rollout, or nil. ro may be nil.
func lastOp(ro *api.Rollout) *api.Op {
	journal := ro.GetJournal()
	if len(journal) == 0 {
		return nil
	}
	return journal[len(journal)-1]
}

// hasAbandonedRollback reports whether the rollback of ro, which may be nil, has failed, so that it has turned forward.
func hasAbandonedRollback(ro *api.Rollout) bool { return ro.GetKept() }
