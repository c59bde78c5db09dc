package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// This file chooses the target of a stack's rollback by content (see contentHash), so that a rollback never undoes just
// a scaling or a restart. Release.Repeats is the target of a rollback of the whole stack, and Release.Origins has the
// targets of rollbacks of single services. The outcome "rolled back" is something else: the release itself was undone
// before it succeeded.

// rollbackTarget returns the release that a rollback of a stack deploys if none is named. That is the newest one before
// the last change that has worked and declares something else.
//
// A rollback counts as the release that it repeats, so each further one goes further back, never forward. After the
// releases v1, v2 and v3, the first rollback deploys v2, and the second v1.
func rollbackTarget(v state.View, stack string) (uint64, error) {
	st := v.Stack(stack)
	newest := v.Release(stack, st.Release)
	if newest.GetOutcome() == api.OutcomeRolledBack {
		return 0, refusal(Blocked, fmt.Errorf("release %d was rolled back, and the last good one is %d. To go back "+
			"further, name the release; `orch stack releases %s` lists them", st.Release, st.StableRelease, stack))
	}
	undone := lastChange(v, stack)

	// If the last change is a rollback that is in progress or has failed, this one goes to the same target.
	if target := v.Release(stack, undone.GetRepeats()); target != nil && !wasReached(v, undone) {
		if st.StableRelease > 0 && !hasWorked(st, target) {
			return st.StableRelease, nil // an operator has named a release that has never worked
		}
		return target.Number, nil
	}

	return releaseBefore(v, st, undone)
}

// releaseBefore returns the newest release that has worked before a change, and declares something else.
func releaseBefore(v state.View, st *api.Stack, undone *api.Release) (uint64, error) {
	newest := v.Release(st.Name, st.Release)
	undoneHash := contentHash(v, undone)
	// If the change is a rollback itself, the search starts below the release that first brought its content.
	olderThan := originalNumber(v, undone)
	for _, r := range slices.Backward(v.Releases(st.Name)) {
		if r.Number >= olderThan || !hasWorked(st, r) || contentHash(v, r) == undoneHash {
			continue
		}
		if hasWorked(st, newest) && contentHash(v, r) == contentHash(v, newest) {
			// Release 3 has changed web, and release 4 has rolled web back alone. The stack runs release 2 already, so
			// the search goes on below that, or below the release that 2 repeats if it is a rollback itself.
			olderThan = originalNumber(v, r)
			continue
		}
		// If r is a rollback, it counts as the release that it repeats. Otherwise, original is r itself.
		if original := v.Release(st.Name, originalNumber(v, r)); original != nil {
			return original.Number, nil
		}
		return r.Number, nil // the release that it repeats is no longer kept
	}
	return 0, refusal(Blocked, fmt.Errorf("stack %q has no release before %d that succeeded and differs from it: "+
		"there is nothing to roll back to", st.Name, olderThan))
}

// hasWorked reports whether a release has succeeded, or is the stable one, to which a failed release would return. The
// two only differ for a rollback with data: it is stable from its start, as no other release fits the data.
func hasWorked(st *api.Stack, r *api.Release) bool {
	return r.Outcome == api.OutcomeSucceeded || r.Number == st.StableRelease
}

// wasReached reports whether a release has succeeded, or a later one that declares the same.
func wasReached(v state.View, release *api.Release) bool {
	hash := contentHash(v, release)
	return slices.ContainsFunc(v.Releases(release.Stack), func(r *api.Release) bool {
		return r.Number >= release.Number && r.Outcome == api.OutcomeSucceeded && contentHash(v, r) == hash
	})
}

// lastChange returns the release that a rollback undoes. Releases that only scaled or restarted services, rotated
// secrets, or rolled back a single service don't count.
func lastChange(v state.View, stack string) (last *api.Release) {
	previousHash := ""
	for _, r := range v.Releases(stack) {
		if r.Outcome == api.OutcomeRolledBack {
			continue
		}
		hash := contentHash(v, r)
		// Maintenance can change the hash too. It may roll one service back, and it starts from what the services run
		// (Effective), which after a failed release may be a mix of two releases.
		changesContent := hash != previousHash && !isMaintenance(r)
		rollsStackBack := r.Repeats > 0
		if last == nil || changesContent || rollsStackBack {
			last = r
		}
		previousHash = hash
	}
	return last
}

// isMaintenance reports whether a release scales or restarts services, rotates a secret, or rolls back one service.
func isMaintenance(r *api.Release) bool {
	switch phrase.CauseOf(r).GetCode() {
	case phrase.Scale(nil).Code, phrase.Restart("").Code, phrase.RotateSecret("").Code:
		return true
	}
	return len(r.Origins) > 0
}

// originalNumber returns the number of the release that r repeats, following repeats of repeats.
func originalNumber(v state.View, r *api.Release) uint64 {
	for r.GetRepeats() > 0 {
		before := v.Release(r.Stack, r.Repeats)
		if before == nil {
			return r.Repeats
		}
		r = before
	}
	return r.GetNumber()
}
