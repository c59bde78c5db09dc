package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// This file is the automatic rollback of a failed release. Each step, even a pending one, becomes restoring and then
// restored. Apply undoes the step when it becomes restoring; this file only chooses the order and waits. For example,
// if web was updated after db, then web is the successor of db, and has to be restored before db starts to go back.

// stepStuck is a result of judgeRestoring that is never stored: the step's rollback needs an operator.
const stepStuck = "stuck"

// rollBack undoes the steps of a release in reverse order, and ends the release once they and its data are restored.
// A service that can't go back is "kept": its step counts as restored, but it stays as the release declares it.
func (p *plan) rollBack() {
	// next has the steps with the changes of this pass, so that a step can start as soon as its successor is restored.
	next := &api.Release{Steps: slices.Clone(p.release.Steps)}
	for i, s := range next.Steps {
		if s.State != api.StepRestoring {
			continue
		}
		newState, why := p.judgeRestoring(s)
		if newState == stepStuck {
			p.end(api.OutcomePaused, phrase.StepFailed(s.Service, why))
			return
		}
		if newState == api.StepRestored {
			next.Steps[i] = p.markRestored(s)
		}
	}
	isUnrestored := func(s *api.ReleaseStep) bool { return s.State != api.StepRestored }
	if slices.ContainsFunc(next.Steps, isUnrestored) {
		p.startRestoring(next)
		return
	}
	// All services are back, but volumes may still be returning to their snapshots.
	if len(volumesnapshot.Rewinding(p.view, p.release.Stack)) > 0 {
		return
	}
	why := phrase.ReasonOf(p.release)
	for _, s := range next.Steps {
		if s.Kept {
			why = phrase.ServiceKept(s.Service, phrase.ReasonOf(s), why)
		}
	}
	p.end(api.OutcomeRolledBack, why)
}

// markRestored ends a step's rollback, and notes whether its service was kept.
func (p *plan) markRestored(s *api.ReleaseStep) *api.ReleaseStep {
	s = p.setState(s, api.StepRestored, nil) // the change shares this copy, so it gets the fields below too
	if ro := p.rollout(s); ro.GetKept() {
		s.Kept = true
		// The step only gets why the old version has failed. The release already says why the rollback began.
		s.ReasonPhrase, _ = phrase.SplitKept(phrase.ReasonOf(ro))
	}
	return s
}

// startRestoring starts to undo the steps whose successors have been restored, or have never begun.
func (p *plan) startRestoring(next *api.Release) {
	awaitsSuccessor := map[string]bool{} // by service
	holdPredecessors := func(s *api.ReleaseStep) {
		for _, service := range s.After {
			awaitsSuccessor[service] = true
		}
	}
	for _, s := range next.Steps {
		if s.State != api.StepRestored && s.State != stepPending {
			holdPredecessors(s)
		}
	}
	for i, s := range next.Steps {
		if s.State == api.StepRestored || s.State == api.StepRestoring || awaitsSuccessor[s.Service] {
			continue
		}
		// Undoing a creation removes the service, which would break a kept service that needs it.
		if dependent := p.keptDependent(next, s); dependent != "" {
			next.Steps[i] = p.setState(s, api.StepRestored, phrase.NeededByKept(dependent))
			next.Steps[i].Kept = true
			continue
		}
		next.Steps[i] = p.setState(s, api.StepRestoring, nil)
		// If the step was pending, the loop above has left it out. From now on, it holds its predecessors like any
		// restoring step. Those earlier in the list may have started already, which is allowed, as it never began.
		holdPredecessors(s)
	}
}

// judgeRestoring returns the new state of a step that is being undone, or stepStuck with the reason.
func (p *plan) judgeRestoring(s *api.ReleaseStep) (state string, why *api.Phrase) {
	svc := p.view.Service(spec.ServiceID(p.release.Stack, s.Service))
	// The release had created the service, so the rollback has removed it. That is complete once its tasks are gone.
	if svc == nil || svc.Removed {
		if svc != nil && len(p.view.TasksOf(svc.Id)) > 0 {
			return api.StepRestoring, nil
		}
		return api.StepRestored, nil
	}
	if s.Action == api.ActionReload && status.Progress(p.view, svc, p.now).State == api.ServiceReloading {
		return api.StepRestoring, nil
	}
	ro := p.view.Rollout(svc.RolloutId)
	// Without a rollout to turn around, as after a change of the count, there is nothing to wait for. RolloutId may
	// then still name the rollout of an earlier release. Apply's undoStep makes the same test.
	if ro == nil || ro.Release != p.release.Number || s.Action != api.ActionRollout {
		return api.StepRestored, nil
	}
	switch ro.Outcome {
	case "":
		return api.StepRestoring, nil
	case api.OutcomePaused, api.OutcomeFailed, api.OutcomeNeedsOperator:
		return stepStuck, phrase.ReasonOf(ro)
	default:
		return api.StepRestored, nil
	}
}

// keptDependent returns the name of a kept service that needs the one which a step has created, or "".
func (p *plan) keptDependent(next *api.Release, s *api.ReleaseStep) string {
	if s.Action != api.ActionCreate {
		return ""
	}
	for _, other := range next.Steps {
		if other.Kept && slices.Contains(spec.Needs(spec.Find(p.release.Spec.Services, other.Service)), s.Service) {
			return other.Service
		}
	}
	return ""
}
