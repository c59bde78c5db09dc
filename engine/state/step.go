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
	if len(all) <= 16 {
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
		if c.Phase == api.PhaseForward && w.Underway(c.Stack) == nil {
			r := shallowRelease(old)
			r.Phase = api.PhaseForward
			versions := map[string]string{}
			for _, s := range r.Spec.Services {
				versions[s.Name] = spec.Version(s.Task)
			}
			w.beginRelease(proto.CloneOf(st), r, versions, false)
		}
		return
	}
	r := shallowRelease(old)
	for _, s := range c.Steps {
		i := StepIndex(r, s.Service)
		if i < 0 {
			continue
		}
		was := r.Steps[i].State
		otherReason := s.State == was && !proto.Equal(phrase.ReasonOf(s), phrase.ReasonOf(r.Steps[i]))
		if rank[s.State] <= rank[was] && !otherReason {
			continue
		}
		step := proto.CloneOf(r.Steps[i])
		step.State, step.Tolerated, step.Skipped, step.Kept = s.State, s.Tolerated, s.Skipped, s.Kept
		step.Reason, step.ReasonPhrase = w.stored(phrase.ReasonOf(s))
		r.Steps[i] = step
		switch {
		case s.State == api.StepBegun && step.Action == api.ActionRemove && was == "":
			if svc := w.Service(spec.ServiceID(r.Stack, step.Service)); svc != nil && !svc.Removed {
				w.removeService(svc)
			}
		case s.State == api.StepBegun && was == "":
			w.wakeForStep(r, step)
		case s.State == api.StepRestoring:
			w.restore(r, step, was == api.StepFailed)
		}
	}
	if c.Phase == api.PhaseRollback {
		r.Phase = c.Phase
		w.returnSecrets(r)
	}
	if reason := phrase.ReasonOf(c); reason != nil {
		r.Reason, r.ReasonPhrase = w.stored(reason)
	}
	w.put(releaseTable, r)
	if c.Outcome != "" {
		w.endRelease(r, c.Outcome, phrase.ReasonOf(r))
	}
}

// rank orders the states of a step; they only advance.
var rank = map[string]int{"begun": 1, "done": 2, "failed": 3, "restoring": 4, "restored": 5}

// endRelease ends a release with its outcome. The services that have come through become what later
// releases are rolled back to.
func (w *writer) endRelease(r *api.Release, outcome string, reason *api.Phrase) {
	defer w.noteHandOvers(r.Stack)
	r = shallowRelease(r)
	r.Outcome, r.EndedAt = outcome, w.now
	r.Reason, r.ReasonPhrase = w.stored(reason)
	w.put(releaseTable, r)
	if outcome == api.OutcomeRolledBack || outcome == api.OutcomeFailed {
		if stable := w.Release(r.Stack, w.Stack(r.Stack).GetStableRelease()); stable != nil {
			w.share(r.Stack, stable.Spec.Networks)
		}
	}
	for _, step := range r.Steps {
		if step.Kept {
			w.markStable(w.Service(spec.ServiceID(r.Stack, step.Service)))
		}
	}
	if outcome != api.OutcomeSucceeded && outcome != api.OutcomeFailed {
		return
	}
	for _, old := range w.ServicesOf(r.Stack) {
		ro := w.Rollout(old.RolloutId)
		if ro.GetRelease() == r.Number && ro.Outcome == "" && len(ro.Journal) == 0 {
			w.endRollout(old, api.OutcomeFailed, phrase.NeverStarted(r.Number))
			continue
		}
		keeps := ro == nil || ro.Outcome == api.OutcomeSucceeded || ro.Outcome == api.OutcomeSuperseded ||
			ro.Outcome == api.OutcomeRolledBack && outcome == api.OutcomeSucceeded
		if old.Removed || !keeps {
			continue
		}
		if outcome == api.OutcomeFailed && unproven(Step(r, old.Name)) {
			continue
		}
		w.markStable(old)
	}
	if st := w.Stack(r.Stack); outcome == api.OutcomeSucceeded && st != nil {
		st = proto.CloneOf(st)
		st.StableRelease = r.Number
		w.put(stackTable, st)
	}
}

// markStable makes the spec of a service, which may be nil, the one that later releases are rolled back to.
func (w *writer) markStable(old *api.Service) {
	// The specs are compared by value: after a restore they no longer share their memory.
	if old == nil ||
		old.StableRelease == old.Release && old.StableVersion == old.Version && proto.Equal(old.StableSpec, old.Spec) {
		return
	}
	svc := shallowService(old)
	svc.StableSpec, svc.StableVersion, svc.StableRelease = svc.Spec, svc.Version, svc.Release
	w.keepCount(old, svc)
	w.put(serviceTable, svc)
}

// unproven reports whether a step of a failed release leaves its service with a spec that isn't known to work.
func unproven(s *api.ReleaseStep) bool {
	return s.GetState() == api.StepFailed || s.GetAction() == api.ActionReload && s.State != api.StepDone
}

// restoredRun returns the run of a job that is rolled back to a version. That version doesn't run again: its run counts
// as done.
func (w *writer) restoredRun(run *api.JobRun, version string, release uint64) *api.JobRun {
	if run == nil || run.Version == version {
		return run
	}
	run = proto.CloneOf(run)
	run.Version, run.Outcome = version, api.OutcomeSucceeded
	run.Reason, run.ReasonPhrase = w.stored(phrase.AsBeforeRelease(release))
	return run
}

// restore starts to undo a release's step, which may be one that has failed.
func (w *writer) restore(r *api.Release, step *api.ReleaseStep, failed bool) {
	old := w.Service(spec.ServiceID(r.Stack, step.Service))
	if old == nil {
		return
	}
	svc := shallowService(old)
	ro := w.Rollout(old.RolloutId)
	switch {
	case ro.GetPlain() && ro.Release == r.Number: // it is going back already, or that has been tried
		return
	case step.Action == api.ActionRollout && ro != nil && ro.Release == r.Number:
		if !failed && old.StableSpec != nil {
			ro = shallowRollout(ro)
			ro.From = w.keepRunning(old, ro.From)
		}
		w.rollBack(ro, phrase.ReasonOf(r))
		return
	case step.Action == api.ActionRemove:
		svc.Removed, svc.UpdatedAt = false, w.now
	case old.StableSpec == nil:
		if !old.Removed {
			w.removeService(old)
		}
		return
	case old.StableSpec.GetMode() != old.Spec.GetMode():
		before := &api.Release{Stack: r.Stack, Number: old.StableRelease}
		w.createService(before, old, old.StableSpec, old.StableVersion, true)
		return
	default:
		svc.Spec, svc.Version, svc.Release, svc.UpdatedAt = old.StableSpec, old.StableVersion, old.StableRelease, w.now
		if !failed {
			svc.Spec = w.keepRunning(old, svc.Spec)
		}
		w.noteSchedule(old, svc)
		w.keepCount(old, svc)
		if run := ActiveRun(old); run != nil && run.Version != svc.Version && w.set >= keepsRuns {
			recordRun(svc, w.endRun(svc.Id, run, api.OutcomeFailed, phrase.ReleaseRolledBack(r.Number)))
		}
		if run := DeclaredRun(svc); w.set >= retriesFailures && run != nil && run.Version == "" &&
			old.Version == svc.Version {
			setRunVersion(svc, svc.Version) // its retry never started, so it stays failed
		}
		// A job that a rollback has left failed stays so if this release never ran it.
		svc.Tolerated = svc.Tolerated || w.set >= PacesRollbacks && old.Version != svc.Version && HasFailedRun(svc)
		svc.Run = w.restoredRun(svc.Run, svc.Version, r.Number)
		svc.DeclaredRun = w.restoredRun(svc.DeclaredRun, svc.Version, r.Number)
	}
	w.put(serviceTable, svc)
}
