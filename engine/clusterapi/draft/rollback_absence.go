package draft

import (
	"math"

	"orch/engine/api"
	"orch/engine/state"
)

// absence is a range of releases, from first to last, during which a stack has run something other than the target of
// a rollback. The first snapshots in that range have the data as the target has left it.
type absence struct {
	first, last uint64
	releases    []*api.Release // those that are kept
}

// stillAbsent is the last release of an absence that hasn't ended.
const stillAbsent = math.MaxUint64

// absences returns the times during which a stack has left what target declares, oldest first. With the target A, the
// releases A B C A D have the absences 2 to 3, and 5 onward. An automatic rollback to A also ends one.
func absences(v state.View, releases []*api.Release, target *api.Release) (all []*absence) {
	results := resultsOf(v, releases, target)
	var open *absence // the one that hasn't ended, or nil
	for i := 1; i < len(releases); i++ {
		previous := releases[i-1].Number
		ranTargetBefore := results[i-1] != runsOther
		if open != nil && (ranTargetBefore || results[i] == deploysTarget) {
			open.last = previous
			open = nil
		}
		// Even a release that was rolled back has left the target for a while, and may have changed the data.
		if ranTargetBefore && results[i] != deploysTarget {
			// The absence may start with releases that are no longer kept, but whose snapshots are.
			open = &absence{first: previous + 1, last: stillAbsent}
			all = append(all, open)
		}
		if open != nil {
			open.releases = append(open.releases, releases[i])
		}
	}
	return all
}

// releaseResult says whether a stack runs the target of a rollback after a release.
type releaseResult int

const (
	runsOther          releaseResult = iota
	deploysTarget                    // the release declares the same as the target
	rolledBackToTarget               // it was undone, and the stable release declares the same as the target
)

// resultsOf returns the result of each release.
func resultsOf(v state.View, releases []*api.Release, target *api.Release) (results []releaseResult) {
	targetHash := contentHash(v, target)
	stableIsTarget := false
	for _, r := range releases {
		isRolledBack := r.Outcome == api.OutcomeRolledBack
		result := runsOther
		if isRolledBack && stableIsTarget {
			result = rolledBackToTarget
		} else if !isRolledBack && contentHash(v, r) == targetHash {
			result = deploysTarget
		}
		results = append(results, result)
		// A release that takes data back is never rolled back, so it counts as stable whatever its outcome.
		if r.Outcome == api.OutcomeSucceeded || state.TakesDataBack(r) {
			stableIsTarget = result == deploysTarget
		}
	}
	return results
}
