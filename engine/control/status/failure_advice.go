package status

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// suspectTime is how long after its rollout a version is suspected if requests fail.
const suspectTime = 24 * time.Hour

// FailureAdvice returns the next step for a service whose requests fail. The cause may be in another of its stack.
func FailureAdvice(v state.View, svc *api.Service, now time.Time) string {
	if node := awaitedStoppedNode(v, svc.Stack); node != "" {
		return fmt.Sprintf("its stack needs node %s, which is drained with --stop; "+
			"when you are done with it, run `orch node activate %[1]s`", node)
	}
	advice := "read `orch logs " + svc.Stack + " --since 5m`"
	if suspect := suspectRelease(v, svc, now); suspect != nil {
		advice += fmt.Sprintf("; if release %d is the cause, run `orch rollback %s`", suspect.Number, svc.Stack)
	}
	return advice
}

// awaitedStoppedNode returns the name of a node that is drained with --stop, if a service of a stack has no ready task
// and waits for it, or "".
func awaitedStoppedNode(v state.View, stack string) string {
	for _, svc := range v.ServicesOf(stack) {
		tasks := v.TasksOf(svc.Id)
		if svc.Spec.Mode == api.ModeJob || slices.ContainsFunc(tasks, state.Ready) {
			continue
		}
		for _, t := range tasks {
			obstacle := phrase.ObstacleOf(t.Wait.GetReasonPhrase())
			if state.Wanted(t) && obstacle.Cause == api.CauseNodeStopped {
				return obstacle.Node
			}
		}
	}
	return ""
}

// suspectRelease returns the release that `orch rollback` would undo if it has recently updated a service, or nil.
func suspectRelease(v state.View, svc *api.Service, now time.Time) *api.Release {
	release := v.Release(svc.Stack, v.Stack(svc.Stack).GetRelease())
	// An operator who sees requests fail often restarts or scales the service first. A rollback goes past that.
	for state.KeepsVersion(release) && release.Outcome == api.OutcomeSucceeded {
		release = v.Release(svc.Stack, release.Number-1)
	}
	if !state.IsNewVersion(release) || !canRollBack(v, release) {
		return nil
	}
	r := rolloutOfRelease(v, svc, release.Number)
	isUpdate := r.GetOutcome() == api.OutcomeSucceeded && r.FromVersion != ""
	if !isUpdate || now.Sub(r.EndedAt.AsTime()) >= suspectTime {
		return nil
	}
	return release
}

// rolloutOfRelease returns the last rollout of a service in a release, or nil if none is kept.
func rolloutOfRelease(v state.View, svc *api.Service, release uint64) *api.Rollout {
	r := v.Rollout(svc.RolloutId)
	for r != nil && r.Release != release {
		r = v.Rollout(state.RolloutID(svc.Id, state.RolloutNumber(r.Id)-1))
	}
	return r
}

// canRollBack reports whether a release still stands, and an earlier one has succeeded. The request isn't tried,
// because that hashes all releases of the stack, and would do so for each of its failing services.
func canRollBack(v state.View, release *api.Release) bool {
	if release.Outcome == api.OutcomeRolledBack {
		return false
	}
	return slices.ContainsFunc(v.Releases(release.Stack), func(r *api.Release) bool {
		return r.Number < release.Number && r.Outcome == api.OutcomeSucceeded
	})
}
