package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// endRelease ends a release with its outcome, and marks the services that it has proven as stable.
func (w *writer) endRelease(r *api.Release, outcome string, reason *api.Phrase) {
	r = shallowRelease(r)
	r.Outcome, r.EndedAt = outcome, w.now
	r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	w.put(releaseTable, r)
	if outcome == api.OutcomeRolledBack || outcome == api.OutcomeFailed {
		// The release changed which networks are shared when it was stored. No step undoes that, so it happens here.
		if stable := w.Release(r.Stack, w.Stack(r.Stack).GetStableRelease()); stable != nil {
			w.updateSharing(r.Stack, stable.Spec.Networks)
		}
	}
	if outcome == api.OutcomeFailed {
		w.undoRestoredSecrets(r)
	}
	for _, step := range r.Steps {
		if step.Kept { // its rollback was given up, and the next failure must not try that version again
			w.markStable(w.Service(spec.ServiceID(r.Stack, step.Service)))
		}
	}
	if outcome == api.OutcomeSucceeded || outcome == api.OutcomeFailed {
		w.concludeServices(r)
	}
	if st := w.Stack(r.Stack); outcome == api.OutcomeSucceeded && st != nil {
		st = proto.CloneOf(st)
		st.StableRelease = r.Number
		w.put(stackTable, st)
	}
	w.noteHandOvers(r.Stack) // a route only takes over from another stack once its release is stable
}

// concludeServices follows a release that has succeeded, or has failed without a rollback. It ends the rollouts that
// never had their turn, and marks the services that work as stable.
func (w *writer) concludeServices(r *api.Release) {
	awaitsStart := w.set >= provesStarts && w.Stack(r.Stack).GetStopped() && r.Outcome == api.OutcomeSucceeded
	for _, svc := range w.ServicesOf(r.Stack) {
		rollout := w.Rollout(svc.RolloutId)
		neverStarted := rollout.GetRelease() == r.Number && rollout.Outcome == "" && !hasBegun(rollout)
		if neverStarted && !awaitsStart {
			w.endRollout(rollout, api.OutcomeFailed, phrase.NeverStarted(r.Number))
		} else if isProvenBy(r, svc, rollout) {
			w.markStable(svc)
		}
	}
}

// isProvenBy reports whether a release that has ended leaves a service with a spec that is known to work. rollout is
// the service's newest one, or nil.
func isProvenBy(r *api.Release, svc *api.Service, rollout *api.Rollout) bool {
	if svc.Removed {
		return false
	}
	if r.Outcome == api.OutcomeFailed { // nothing is rolled back, so the services that haven't failed keep their specs
		step := Step(r, svc.Name)
		// A service gets a spec with new files at once, so it has that spec even if its tasks never reloaded them.
		isReloadUnfinished := step.GetAction() == api.ActionReload && step.State != api.StepDone
		// So does one that is created again in a stopped stack, even if its tasks never start.
		isStartUnfinished := r.StartsStack && step.GetAction() == api.ActionCreate && step.State != api.StepDone
		if step.GetState() == api.StepFailed || isReloadUnfinished || isStartUnfinished {
			return false
		}
	}
	if rollout == nil {
		return true
	}
	switch rollout.Outcome {
	// If the newest rollout is superseded, a release has dropped it without needing another one.
	case api.OutcomeSucceeded, api.OutcomeSuperseded:
		return true
	case api.OutcomeRolledBack:
		// The service has the spec from before that rollout, which only a successful release confirms.
		return r.Outcome == api.OutcomeSucceeded
	default: // it is in progress, is halted or has failed
		return false
	}
}

// markStable makes the spec of a service, which may be nil, the one that later releases are rolled back to.
func (w *writer) markStable(old *api.Service) {
	if old == nil {
		return
	}
	// The specs are compared by value: after a restore they no longer share their memory.
	if old.StableRelease == old.Release && old.StableVersion == old.Version && proto.Equal(old.StableSpec, old.Spec) {
		return
	}
	svc := shallowService(old)
	makeSpecStable(svc)
	w.carryOverScale(old, svc) // drops a count of autoscale that was only kept for a rollback
	w.put(serviceTable, svc)
}

func makeSpecStable(svc *api.Service) {
	svc.StableSpec = svc.Spec
	svc.StableVersion = svc.Version
	svc.StableRelease = svc.Release
}
