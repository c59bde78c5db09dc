package reconcile

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// whyJobUnmet returns why a dependency on a job isn't met, or nil.
func (s *service) whyJobUnmet(d *api.Dependency, job *api.Service) *api.Phrase {
	// Two things must hold: the job is done, and the services that it depends on are awake. A rollback may waive the
	// first, but never the second.
	asleep := s.whyAsleepBehind(job, map[string]bool{})
	if s.isWaivedByRollback(job) {
		return asleep
	}
	if why := s.whyNotDone(d, job); why != nil {
		return why
	}
	return asleep
}

// isWaivedByRollback reports whether a rollback lets the service start although a job isn't done.
func (s *service) isWaivedByRollback(job *api.Service) bool {
	r := s.view.Release(s.svc.Stack, s.svc.Release)
	// SkipsTurn holds for `orch rollback --now`, and for a rollback of single services. Jobs still wait for each other.
	if state.SkipsTurn(r, s.svc.Name) && !s.isJob() {
		return true // this rollback doesn't wait for jobs at all
	}
	// Any rollback goes on after a job has failed. The job is then marked as tolerated, so that its dependents can
	// still restart when that release is forgotten.
	isRollback := state.PaceOf(r, s.svc.Name) != "" // only an operator's rollback has a pace
	return (isRollback || job.Tolerated) && state.HasFailedRun(job)
}

// whyNotDone returns why the declared run of a job doesn't meet the condition of a dependency, or nil.
func (s *service) whyNotDone(d *api.Dependency, job *api.Service) *api.Phrase {
	run := state.DeclaredRun(job)
	switch {
	case run == nil || run.Version != job.Version:
		return phrase.JobNotRun
	case run.Outcome == api.OutcomeSucceeded:
		return nil
	case d.Condition == api.ConditionStarted:
		return nil // any run of this version will do, even one that has failed
	case run.Outcome == api.OutcomeFailed:
		return phrase.JobFailed
	case run.Outcome == api.OutcomeCancelled:
		return phrase.JobCancelled
	}
	var waiting *api.Task // the first task that has yet to start
	for t := range s.view.EachTaskOf(job.Id) {
		if !state.Wanted(t) {
			continue
		}
		if hasStarted(t) {
			return phrase.JobRunning
		}
		if waiting == nil {
			waiting = t
		}
	}
	if waiting == nil {
		return phrase.JobRunning // it is between two of its tasks
	}
	return whyUnready(slotName(d, job, waiting.SlotId), waiting)
}

// whyAsleepBehind returns why a service that may sleep, and that a job depends on, isn't back yet; or nil. A server may
// depend on its database only through the job that migrates it, which doesn't run again when the two wake. seen has the
// ids of the jobs that were visited.
func (s *service) whyAsleepBehind(job *api.Service, seen map[string]bool) *api.Phrase {
	seen[job.Id] = true
	for _, d := range job.Spec.DependsOn {
		other := s.view.Service(spec.ServiceID(job.Stack, d.Service))
		if other == nil || s.view.Idle(other) {
			continue // it is removed, stopped or scaled to zero, so it isn't going to wake
		}
		if seen[other.Id] || other.Id == s.svc.Id {
			continue
		}
		var why *api.Phrase
		if other.Spec.Mode == api.ModeJob {
			why = s.whyAsleepBehind(other, seen)
		} else {
			why = s.whyNotAwake(d, other)
		}
		if why != nil {
			return why
		}
	}
	return nil
}

// whyNotAwake checks a job's dependency as if it were the service's own, but only if the other service may sleep.
func (s *service) whyNotAwake(d *api.Dependency, other *api.Service) *api.Phrase {
	if other.Spec.Autoscale == nil || other.Spec.Autoscale.Min != 0 {
		return nil
	}
	// The job may be in another stack, so the dependency is named again as this service would name it.
	own := &api.Dependency{Service: other.Id, Condition: d.Condition, Role: d.Role}
	if other.Stack == s.svc.Stack {
		own.Service = other.Name
	}
	if why := s.whyUnmet(own, laterStart); why != nil {
		return phrase.DependencyWakes(own.Service, why)
	}
	return nil
}
