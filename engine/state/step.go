package state

import (
	"slices"
	"sort"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// How Apply records the progress of a release. Package engine/control/release decides on it.
//
// A step is pending, then begun, and then done or failed. If the release is rolled back, the step continues to
// restoring (step_undo.go) and restored. When the release ends, the services that it has proven become stable, which
// makes their specs the target of later automatic rollbacks.

// Step returns the step of a service in a release, or nil if it has none.
func Step(r *api.Release, service string) *api.ReleaseStep {
	if i := StepIndex(r, service); i >= 0 {
		return r.Steps[i]
	}
	return nil
}

// StepIndex returns the position of a service's step in a release, or -1. Steps are sorted by name, as the services of
// a spec are; those that remove a service follow, sorted again.
func StepIndex(r *api.Release, service string) int {
	all := r.GetSteps()
	const fewSteps = 16 // not worth a binary search
	if len(all) <= fewSteps {
		return slices.IndexFunc(all, func(s *api.ReleaseStep) bool { return s.Service == service })
	}
	byName := func(s *api.ReleaseStep, name string) int { return strings.Compare(s.Service, name) }
	removals := sort.Search(len(all), func(i int) bool { return all[i].Action == api.ActionRemove })
	if i, ok := slices.BinarySearchFunc(all[:removals], service, byName); ok {
		return i
	}
	if i, ok := slices.BinarySearchFunc(all[removals:], service, byName); ok {
		return removals + i
	}
	return -1
}

// Underway returns the release of a stack that is in progress, or nil.
func (v View) Underway(stack string) *api.Release {
	all := v.Releases(stack)
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].Outcome == "" && all[i].Phase != api.PhaseQueued {
			return all[i]
		}
	}
	return nil
}

// changeRelease advances a release, unless it has ended meanwhile.
func (w *writer) changeRelease(c *api.ReleaseChange) {
	old := w.Release(c.GetStack(), c.GetNumber())
	st := w.Stack(c.GetStack())
	if old == nil || st == nil || old.Outcome != "" {
		return
	}
	if old.Phase == api.PhaseQueued {
		if c.Phase == api.PhaseForward && w.mayBeginQueuedRelease(st) {
			w.beginQueuedRelease(st, old)
		}
		return
	}
	r := shallowRelease(old)
	for _, change := range c.Steps {
		w.changeStep(r, change)
	}
	if c.Phase == api.PhaseRollback {
		r.Phase = c.Phase
		w.undoSecretRotations(r)
	}
	if reason := phrase.ReasonOf(c); reason != nil {
		r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	}
	w.put(releaseTable, r)
	if c.Outcome != "" {
		w.endRelease(r, c.Outcome, phrase.ReasonOf(r))
	}
}

// holdsQueuedReleases is the command set since which no queued release begins in a stopped or removed stack.
const holdsQueuedReleases = 14

func (w *writer) mayBeginQueuedRelease(st *api.Stack) bool {
	// An operator may have stopped or removed the stack since the control loop looked. The release would undo that.
	if w.set >= holdsQueuedReleases && (st.Stopped || st.Removed) {
		return false
	}
	return w.Underway(st.Name) == nil
}

// beginQueuedRelease begins a release whose predecessor has ended. The versions that came with its command weren't
// stored, so they are computed again.
func (w *writer) beginQueuedRelease(st *api.Stack, queued *api.Release) {
	r := shallowRelease(queued)
	r.Phase = api.PhaseForward
	versions := map[string]string{}
	for _, s := range r.Spec.Services {
		versions[s.Name] = spec.Version(s.Task)
	}
	const keepStopped = false // the control loop dequeues no release while the stack is stopped
	w.beginRelease(proto.CloneOf(st), r, versions, keepStopped)
}

// stepPending is the state of a step that hasn't begun.
const stepPending = ""

// stepRank orders the states of a step, which only advance.
var stepRank = map[string]int{
	stepPending: 0, api.StepBegun: 1, api.StepDone: 2, api.StepFailed: 3, api.StepRestoring: 4, api.StepRestored: 5,
}

// changeStep advances a step in r, a copy of a release's row, and changes the step's service accordingly. A step that
// begins gives the service no spec: putService has done that when the release began, or beginRollout will.
func (w *writer) changeStep(r *api.Release, change *api.ReleaseStep) {
	i := StepIndex(r, change.Service)
	if i < 0 {
		return
	}
	old := r.Steps[i]
	advances := stepRank[change.State] > stepRank[old.State]
	updatesReason := change.State == old.State && !proto.Equal(phrase.ReasonOf(change), phrase.ReasonOf(old))
	if !advances && !updatesReason {
		return
	}
	step := proto.CloneOf(old)
	step.State = change.State
	step.Tolerated = change.Tolerated // it has failed, but its rollout's policy lets the release continue
	step.Skipped = change.Skipped     // it has failed without starting, because a dependency has failed
	step.Kept = change.Kept           // the release is rolled back, but this service stays as the release declares it
	step.Reason, step.ReasonPhrase = w.textOrPhrase(phrase.ReasonOf(change))
	r.Steps[i] = step

	begins := old.State == stepPending && step.State == api.StepBegun
	switch {
	case begins && step.Action == api.ActionRemove:
		if svc := w.Service(spec.ServiceID(r.Stack, step.Service)); svc != nil && !svc.Removed {
			w.removeService(svc)
		}
	case begins:
		w.wakeForStep(r, step) // a sleeping service lacks no task, so its step would be done at once
	case step.State == api.StepRestoring:
		// This runs once, because the control loop gives this state no reason that it could update. undoStep needs the
		// previous state, which says whether this very step has failed.
		w.undoStep(r, old)
	}
}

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
	for _, step := range r.Steps {
		if step.Kept { // its rollback was given up, and the next failure must not try that version again
			w.markStable(w.Service(spec.ServiceID(r.Stack, step.Service)))
		}
	}
	if outcome == api.OutcomeSucceeded || outcome == api.OutcomeFailed {
		w.settleServices(r)
	}
	if st := w.Stack(r.Stack); outcome == api.OutcomeSucceeded && st != nil {
		st = proto.CloneOf(st)
		st.StableRelease = r.Number
		w.put(stackTable, st)
	}
	w.noteHandOvers(r.Stack) // a route only takes over from another stack once its release is stable
}

// settleServices follows a release that has succeeded, or has failed without a rollback. It ends the rollouts that
// never had their turn, and marks the services that work as stable.
func (w *writer) settleServices(r *api.Release) {
	for _, svc := range w.ServicesOf(r.Stack) {
		rollout := w.Rollout(svc.RolloutId)
		neverStarted := rollout.GetRelease() == r.Number && rollout.Outcome == "" && !hasBegun(rollout)
		if neverStarted {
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
	if r.Outcome == api.OutcomeFailed {
		step := Step(r, svc.Name)
		// A service gets a spec with new files at once, so it has that spec even if its tasks never reloaded them.
		isReloadUnfinished := step.GetAction() == api.ActionReload && step.State != api.StepDone
		if step.GetState() == api.StepFailed || isReloadUnfinished {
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
