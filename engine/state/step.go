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
// restoring (step_undo.go) and restored.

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
	for _, r := range slices.Backward(v.Releases(stack)) {
		if r.Outcome == "" && r.Phase != api.PhaseQueued {
			return r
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
	before := r.Steps[i]
	advances := stepRank[change.State] > stepRank[before.State]
	updatesReason := change.State == before.State && !proto.Equal(phrase.ReasonOf(change), phrase.ReasonOf(before))
	if !advances && !updatesReason {
		return
	}
	step := proto.CloneOf(before)
	step.State = change.State
	step.Tolerated = change.Tolerated // it has failed, but its rollout's policy lets the release continue
	step.Skipped = change.Skipped     // it has failed without starting, because a dependency has failed
	step.Kept = change.Kept           // the release is rolled back, but this service stays as the release declares it
	step.Reason, step.ReasonPhrase = w.textOrPhrase(phrase.ReasonOf(change))
	r.Steps[i] = step

	begins := before.State == stepPending && step.State == api.StepBegun
	switch {
	case begins && step.Action == api.ActionRemove:
		if svc := w.Service(spec.ServiceID(r.Stack, step.Service)); svc != nil && !svc.Removed {
			w.removeService(svc)
		}
	case begins:
		w.wakeForStep(r, step) // a sleeping service lacks no task, so its step would be done at once
	case step.State == api.StepRestoring:
		// This runs once, because the control loop gives this state no reason that it could update.
		w.undoStep(r, before)
	}
}
