package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// serviceRollbackTarget returns the newest release that succeeded before the one that brought the service's current
// spec, and that declares another spec for it, replica counts aside. Each further rollback goes further back.
//
// For example, releases 1, 2 and 3 give web the specs A, B and C, and release 4 only changes db. The origin of C is
// release 3, so a rollback of web returns to release 2. After that, the origin of its spec is release 2, so the next
// rollback returns to release 1.
func serviceRollbackTarget(v state.View, id string) (*api.Release, error) {
	svc := v.Service(id)
	if svc == nil || svc.Removed {
		return nil, &Missing{"service", id}
	}
	if target := targetOfRetry(v, svc); target != nil {
		return target, nil
	}
	if stable := targetAfterFailedUpdate(v, svc); stable != nil {
		return stable, nil
	}
	running := currentRelease(v, v.Stack(svc.Stack))
	runningHash := serviceHash(serviceIn(running, svc.Name))
	origin := serviceOrigin(v, running, svc.Name)
	for _, r := range slices.Backward(v.Releases(svc.Stack)) {
		if r.Number >= origin || r.Outcome != api.OutcomeSucceeded {
			continue
		}
		if old := serviceIn(r, svc.Name); old != nil && serviceHash(old) != runningHash {
			return r, nil
		}
	}
	return nil, refusal(Blocked, fmt.Errorf(
		"stack %q is at release %d, and keeps no older version of service %s that succeeded: there is nothing to "+
			"roll back to", svc.Stack, v.Stack(svc.Stack).Release, svc.Name))
}

// targetOfRetry returns the target for a service whose last rollback is in progress or has failed, or nil.
func targetOfRetry(v state.View, svc *api.Service) *api.Release {
	target := unreachedTarget(v, svc)
	if target == nil {
		return nil
	}
	stable := v.Release(svc.Stack, v.Stack(svc.Stack).StableRelease)
	if target.Outcome != api.OutcomeSucceeded && stable != nil {
		target = stable // an operator has named a release that has never worked
	}
	if serviceIn(target, svc.Name) == nil {
		return nil
	}
	return target
}

// targetAfterFailedUpdate returns the stable release if a failed update has left a service with its new spec, or nil.
func targetAfterFailedUpdate(v state.View, svc *api.Service) *api.Release {
	st := v.Stack(svc.Stack)
	if !hasFailedUpdate(v, st) {
		return nil
	}
	stable := v.Release(st.Name, st.StableRelease)
	if old := serviceIn(stable, svc.Name); old == nil || serviceHash(old) == serviceHash(svc.Spec) {
		return nil
	}
	return stable
}

// unreachedTarget returns the target of the service's last rollback if that is in progress or has failed, or nil. For
// example, release 5 rolls web back to release 2, and is superseded by release 6, which scales db. While web's rollout
// hasn't succeeded, the result is still release 2.
func unreachedTarget(v state.View, svc *api.Service) *api.Release {
	for _, r := range slices.Backward(v.Releases(svc.Stack)) {
		// A release has a pace for the services that it rolls back, and a step for those that it changes.
		rollsItBack := state.PaceOf(r, svc.Name) != "" && state.Step(r, svc.Name) != nil
		if rollsItBack && r.Outcome != api.OutcomeSucceeded {
			return v.Release(svc.Stack, restoredRelease(r, svc.Name))
		}
		// Only the newest release counts, unless later releases have joined the rollout of an older rollback.
		if !isUnfinishedRollback(v.Rollout(svc.RolloutId)) {
			break
		}
	}
	return nil
}

// isUnfinishedRollback reports whether a rollout, which may be nil, is for an operator's rollback and hasn't succeeded.
func isUnfinishedRollback(r *api.Rollout) bool {
	if r.GetKept() {
		return false // an automatic rollback was given up, so it leads to the new version again
	}
	returnsToEarlierVersion := r.GetPlain()
	return returnsToEarlierVersion && r.Outcome != api.OutcomeSucceeded
}

// restoredRelease returns the number of the release that r rolls a service back to, or 0 if it doesn't. A rollback of
// single services has its targets in Origins, and one of the whole stack in Repeats.
func restoredRelease(r *api.Release, service string) uint64 {
	if number := r.Origins[service]; number > 0 {
		return number
	}
	return r.Repeats
}

// serviceOrigin returns the number of the release that introduced what r declares for a service.
func serviceOrigin(v state.View, r *api.Release, name string) uint64 {
	for {
		from := restoredRelease(r, name)
		if from == 0 { // it is no rollback, but it may have carried the spec over from the release before it
			from = r.Number - 1
			if serviceHash(serviceIn(v.Release(r.Stack, from), name)) != serviceHash(serviceIn(r, name)) {
				return r.Number
			}
		}
		before := v.Release(r.Stack, from)
		if before == nil {
			return from // that release is no longer kept
		}
		r = before
	}
}
