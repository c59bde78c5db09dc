package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// This file is the automatic rollback of a failed release. Each step becomes restoring and then restored. That includes
// pending steps, because a release applies some changes at once, such as a new count. Apply undoes a step when it
// becomes restoring; this file only chooses the order and waits. For example, if web was updated after db, then web is
// the successor of db, and has to be restored before db starts to go back.

// rollBack undoes the steps of a release in reverse order, and ends the release once they and its data are restored.
// A service that can't go back, such as a database whose old version fails on the migrated data, is "kept": its step
// counts as restored, but it stays as the release declares it.
func (p *plan) rollBack() {
	for i, s := range p.draft.Steps {
		if s.State != api.StepRestoring {
			continue
		}
		ro := p.rolloutToUndo(s)
		if needsOperator(ro) {
			p.end(api.OutcomePaused, phrase.StepFailed(s.Service, phrase.ReasonOf(ro)))
			return
		}
		isRollingBack := ro != nil && ro.Outcome == ""
		if !isRollingBack && !p.awaitsTasks(s) {
			p.putStep(i, p.asRestored(s))
		}
	}
	isUnrestored := func(s *api.ReleaseStep) bool { return s.State != api.StepRestored }
	if slices.ContainsFunc(p.draft.Steps, isUnrestored) {
		p.startRestoring()
		return
	}
	// All services are back, but volumes may still be returning to their snapshots.
	if len(volumesnapshot.Rewinding(p.view, p.release.Stack)) > 0 {
		return
	}
	p.end(api.OutcomeRolledBack, p.whyRolledBack())
}

// whyRolledBack returns the failure that has started the rollback, with a note on each service that is kept.
func (p *plan) whyRolledBack() *api.Phrase {
	why := phrase.ReasonOf(p.release)
	for _, s := range p.draft.Steps {
		if s.Kept {
			why = phrase.ServiceKept(s.Service, phrase.ReasonOf(s), why)
		}
	}
	return why
}

// asRestored returns a step whose rollback has ended, which says whether its service was kept.
func (p *plan) asRestored(s *api.ReleaseStep) *api.ReleaseStep {
	s = withState(s, api.StepRestored, nil)
	if ro := p.rolloutOf(s); hasAbandonedRollback(ro) {
		s.Kept = true
		// The step only gets why the old version has failed. The release already says why the rollback began.
		s.ReasonPhrase, _ = phrase.SplitKept(phrase.ReasonOf(ro))
	}
	return s
}

// startRestoring starts to undo the steps that have no active successor. A step is active from when it leaves the state
// pending until it is restored. A pending successor holds up nothing, since its service hasn't had its turn.
func (p *plan) startRestoring() {
	hasActiveSuccessor := map[string]bool{} // by service
	noteActive := func(s *api.ReleaseStep) {
		for _, predecessor := range s.After {
			hasActiveSuccessor[predecessor] = true
		}
	}
	for _, s := range p.draft.Steps {
		if s.State != stepPending && s.State != api.StepRestored {
			noteActive(s)
		}
	}
	for i, s := range p.draft.Steps {
		if s.State == api.StepRestored || s.State == api.StepRestoring || hasActiveSuccessor[s.Service] {
			continue
		}
		// Undoing a creation removes the service, which would break a kept service that needs it.
		if dependent := p.keptDependent(s); dependent != "" {
			kept := withState(s, api.StepRestored, phrase.NeededByKept(dependent))
			kept.Kept = true
			p.putStep(i, kept)
			continue
		}
		p.putStep(i, withState(s, api.StepRestoring, nil))
		noteActive(s) // it may have been pending until now
	}
}

// rolloutToUndo returns the rollout whose end a restoring step waits for. It returns nil if there is none, as after a
// change of the count, or if the service was removed.
func (p *plan) rolloutToUndo(s *api.ReleaseStep) *api.Rollout {
	if s.Action != api.ActionRollout || p.serviceOf(s).GetRemoved() {
		return nil
	}
	return p.rolloutOf(s)
}

// needsOperator reports whether the rollback of a rollout, which may be nil, has stopped halfway.
func needsOperator(ro *api.Rollout) bool {
	outcome := ro.GetOutcome()
	return outcome == api.OutcomePaused || outcome == api.OutcomeFailed || outcome == api.OutcomeNeedsOperator
}

// awaitsTasks reports whether the tasks of a restoring step have yet to go away, or to reload their earlier files.
func (p *plan) awaitsTasks(s *api.ReleaseStep) bool {
	svc := p.serviceOf(s)
	switch {
	case svc == nil: // it was removed, and its row is gone too
		return false
	case svc.Removed: // the release had created it
		return len(p.view.TasksOf(svc.Id)) > 0
	}
	return s.Action == api.ActionReload && status.Progress(p.view, svc, p.now).State == api.ServiceReloading
}

// keptDependent returns the name of a kept service that needs the one which a step has created, or "".
func (p *plan) keptDependent(s *api.ReleaseStep) string {
	if s.Action != api.ActionCreate {
		return ""
	}
	for _, other := range p.draft.Steps {
		if other.Kept && slices.Contains(spec.Needs(spec.Find(p.release.Spec.Services, other.Service)), s.Service) {
			return other.Service
		}
	}
	return ""
}
