package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// In a cold start, such as a stack's first release, a service may crash only because another service isn't up yet. For
// example, web exits until db accepts connections, but doesn't declare that dependency. So its step stays begun while
// any other step can still make progress. This file decides when none can.

// isFailing reports whether a step's service fails, but still has time to recover. judgeByStatus gives such a step a
// reason, and clears it on recovery.
func isFailing(s *api.ReleaseStep) bool { return s.State == api.StepBegun && phrase.ReasonOf(s) != nil }

// failHopelessSteps fails the failing steps once no other step could help them any more.
func (p *plan) failHopelessSteps() {
	if !slices.ContainsFunc(p.draft.Steps, isFailing) || canProgress(p.draft) {
		return
	}
	// If this plan has changed a step, that may be what the failing ones needed, so the next plan judges them again.
	hasStepChanged := len(p.out.Steps) > 0
	for i, s := range p.draft.Steps {
		if !isFailing(s) {
			continue
		}
		if hasStepChanged {
			p.wake[s.Service] = p.now
		} else {
			p.putStep(i, withState(s, api.StepFailed, phrase.ReasonOf(s)))
		}
	}
}

// canProgress reports whether a step can begin now, or has begun and is on its way to success.
func canProgress(r *api.Release) bool {
	isProgressing := func(s *api.ReleaseStep) bool {
		return s.State == api.StepBegun && !isFailing(s) && !awaitsStalledDependency(r, s)
	}
	return len(state.Startable(r)) > 0 || slices.ContainsFunc(r.Steps, isProgressing)
}

// awaitsStalledDependency reports whether a step creates a service whose tasks can't start. New services begin their
// steps together, and leave the waiting to their tasks. So if proxy depends on web, which is failing, proxy's step has
// begun and shows no failure, but gets nowhere.
func awaitsStalledDependency(r *api.Release, s *api.ReleaseStep) bool {
	if s.Action != api.ActionCreate {
		return false
	}
	dependencies := spec.Find(r.Spec.Services, s.Service).GetDependsOn()
	return slices.ContainsFunc(dependencies, func(d *api.Dependency) bool { return isStalled(r, d.Service) })
}

// isStalled reports whether a service is failing or has failed in this release, or waits for such a service. The
// recursion ends because validation refuses cycles of dependencies.
func isStalled(r *api.Release, service string) bool {
	s := state.Step(r, service)
	isOperatorRollback := state.PaceOf(r, service) != ""
	switch {
	case s == nil:
		return false // the release doesn't change it
	case s.State == stepPending:
		return slices.ContainsFunc(s.After, func(before string) bool { return stallsLaterSteps(r, before) })
	case s.Action == api.ActionRollout && isOperatorRollback:
		return false // even if its rollout fails, the version that ran before serves its dependents again
	case s.State == api.StepBegun:
		return isFailing(s) || awaitsStalledDependency(r, s)
	default:
		return s.State == api.StepFailed
	}
}

// stallsLaterSteps reports whether a stalled service keeps the steps after it from beginning. A tolerated failure,
// where the service's policy is to continue, lets them begin, and only holds up the tasks that depend on it.
func stallsLaterSteps(r *api.Release, service string) bool {
	return !state.Step(r, service).GetTolerated() && isStalled(r, service)
}
