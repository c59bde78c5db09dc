package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// rollbackTarget returns the release that a rollback of a stack deploys if none is named. That is the newest one before
// the last change that has worked and has other content (see contentHash). A rollback is a new release, which counts as
// the release that it repeats. So each further one goes further back, never forward:
//
//	release  cause              content  target of a rollback after it
//	1        deploy             A        none
//	2        deploy             B        1
//	3        deploy             C        2
//	4        scale              C        2
//	5        rollback to 2      B        1, or 2 again unless 5 has succeeded
func rollbackTarget(v state.View, stack string) (uint64, error) {
	st := v.Stack(stack)
	if wasAborted(v.Release(stack, st.Release)) { // the stack has gone back already, which may be all that was wanted
		return 0, refusal(Blocked, fmt.Errorf("release %d was rolled back, and the last good one is %d. To go back "+
			"further, name the release; `orch stack releases %s` lists them", st.Release, st.StableRelease, stack))
	}
	change := lastChange(v, stack)
	previousTarget := v.Release(stack, change.GetRepeats()) // nil unless it is a rollback to a release that is kept
	if previousTarget == nil || hasContentSucceededSince(v, change) {
		return releaseBefore(v, st, change)
	}
	// The last change is a rollback that is in progress or has failed, so this one tries again.
	if st.StableRelease > 0 && !hasWorked(st, previousTarget) {
		return st.StableRelease, nil // an operator had named a release that has never worked
	}
	return previousTarget.Number, nil
}

// releaseBefore returns the newest release that has worked before a change, and declares something else.
func releaseBefore(v state.View, st *api.Stack, change *api.Release) (uint64, error) {
	newest := v.Release(st.Name, st.Release)
	unwantedContent := contentHash(v, change)
	olderThan := originalNumber(v, change)
	for _, r := range slices.Backward(v.Releases(st.Name)) {
		if r.Number >= olderThan || !hasWorked(st, r) {
			continue
		}
		content := contentHash(v, r)
		if content == unwantedContent {
			continue
		}
		original := originalNumber(v, r)
		// Say release 3 has changed web, and release 4 has rolled web back alone. The last change is still 3, but a
		// rollback to 2 would do nothing. So the search goes on as if the whole stack had been rolled back to 2.
		runsAlready := hasWorked(st, newest) && content == contentHash(v, newest)
		if runsAlready {
			olderThan = original
			continue
		}
		if v.Release(st.Name, original) == nil {
			return r.Number, nil // it repeats a release that is no longer kept
		}
		return original, nil
	}
	sameAs := ""
	if olderThan != st.Release {
		sameAs = fmt.Sprintf(", which is the same as release %d apart from restarts, scaling and secrets", olderThan)
	}
	return 0, refusal(Blocked, fmt.Errorf("stack %q is at release %d%s, and keeps no older version that succeeded: "+
		"there is nothing to roll back to", st.Name, st.Release, sameAs))
}

// wasAborted reports whether a release was undone before it succeeded.
func wasAborted(r *api.Release) bool { return r.GetOutcome() == api.OutcomeRolledBack }

// hasWorked reports whether a release has succeeded, or is the stable one, to which a failed release would return. The
// two only differ for a rollback with data: it is stable from its start, as no other release fits the data.
func hasWorked(st *api.Stack, r *api.Release) bool {
	return r.Outcome == api.OutcomeSucceeded || r.Number == st.StableRelease
}

// hasContentSucceededSince reports whether a release has succeeded, or a later one that declares the same.
func hasContentSucceededSince(v state.View, release *api.Release) bool {
	hash := contentHash(v, release)
	return slices.ContainsFunc(v.Releases(release.Stack), func(r *api.Release) bool {
		return r.Number >= release.Number && r.Outcome == api.OutcomeSucceeded && contentHash(v, r) == hash
	})
}

// lastChange returns the release that a rollback undoes: the newest one that has deployed other content or rolled the
// whole stack back. If none of the releases that are kept has done so, it is the oldest one that wasn't aborted.
func lastChange(v state.View, stack string) (last *api.Release) {
	previousHash := ""
	for _, r := range v.Releases(stack) {
		if wasAborted(r) {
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
	rollsServiceBack := len(r.Origins) > 0
	return state.KeepsVersion(r) || rollsServiceBack
}

// originalNumber returns the number of the release that r counts as. For a rollback, that is its target, or the
// target's target and so on, which may no longer be kept. Any other release counts as itself.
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
