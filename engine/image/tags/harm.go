package tags

import (
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Harm knows the images whose refresh has left a stack broken. It reads the releases of all stacks when it is first
// asked, which is rare in a cluster that is up to date.
type Harm struct {
	View     state.View
	releases map[string]*api.Release // by digest; nil: they haven't been read yet
}

// ReleaseOf returns the refresh in which the image with a digest has left a stack broken, or nil.
func (h *Harm) ReleaseOf(digest string) *api.Release {
	if h.releases == nil {
		h.releases = findHarm(h.View)
	}
	return h.releases[digest]
}

func findHarm(v state.View) map[string]*api.Release {
	all := map[string]*api.Release{}
	for _, st := range v.Stacks() {
		for _, r := range v.Releases(st.Name) {
			for _, digest := range unfinishedDigests(v, r) {
				all[digest] = r
			}
		}
	}
	if len(all) == 0 {
		return all
	}
	// An image that works in some stack has no fault of its own, and must not leave the others unpatched.
	for _, st := range v.Stacks() {
		for _, digest := range digestsOf(v.Release(st.Name, st.StableRelease).GetSpec().GetServices()...) {
			delete(all, digest)
		}
	}
	return all
}

// unfinishedDigests returns the digests of the services whose rollouts in a refresh have neither succeeded nor been
// rolled back, so that an operator has to step in, or has done so.
func unfinishedDigests(v state.View, r *api.Release) (digests []string) {
	// A team could keep patches from all others by making its own refreshes fail, so those don't count.
	if r.Refresh == nil || r.ConfinedTo != "" {
		return nil
	}
	for _, step := range r.Steps {
		if svc := spec.Find(r.Spec.Services, step.Service); svc != nil && isUnfinished(v, r, step) {
			digests = append(digests, digestsOf(svc)...)
		}
	}
	return digests
}

func isUnfinished(v state.View, r *api.Release, step *api.ReleaseStep) bool {
	switch r.Outcome {
	case api.OutcomeSucceeded, api.OutcomeRolledBack:
		return false
	case "": // it stays open while a rollout is paused, as when the old image doesn't start either
		rollout := v.Rollout(v.Service(spec.ServiceID(r.Stack, step.Service)).GetRolloutId())
		return rollout.GetRelease() == r.Number && (state.Halted(rollout) || isResumedRollback(rollout))
	default: // it has failed or paused, or an operator has superseded it
		hasBegun := step.State == api.StepBegun || step.State == api.StepRestoring
		return hasBegun || (step.State == api.StepFailed && !step.Skipped)
	}
}

// isResumedRollback reports whether a rollback is in progress again after it had paused. It will probably fail as it
// did before, and no other stack must get the image meanwhile.
func isResumedRollback(r *api.Rollout) bool {
	const firstAttempt = 1 // the turn to the rollback begins a generation, and so does each new attempt
	return r.Outcome == "" && r.Phase == api.PhaseRollback && r.Generation > firstAttempt
}

// digestsOf returns the digests of the images of some services and their sidecars.
func digestsOf(services ...*api.ServiceSpec) (digests []string) {
	for _, program := range spec.Programs(&api.StackSpec{Services: services}).Services {
		if _, digest, hasDigest := strings.Cut(program.Task.GetImage(), "@"); hasDigest {
			digests = append(digests, digest)
		}
	}
	return digests
}
