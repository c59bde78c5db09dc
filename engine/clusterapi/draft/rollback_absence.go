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
	targetHash := contentHash(v, target)
	var (
		open           *absence // the one that hasn't ended, or nil
		previous       uint64   // the number of the previous release that is kept
		ranTarget      bool     // the stack ran the target after that release
		stableIsTarget bool     // an automatic rollback would return to the target
	)
	for _, r := range releases {
		isRolledBack := r.Outcome == api.OutcomeRolledBack
		bringsTarget := contentHash(v, r) == targetHash && !isRolledBack
		// An absence ends if this release brings the target back, or if the previous one was rolled back to it. In the
		// second case, this release may start the next absence right away.
		if open != nil && (ranTarget || bringsTarget) {
			open.last = previous
			open = nil
		}
		if ranTarget && !bringsTarget {
			// The absence may start before r, with releases that are no longer kept but whose snapshots are.
			open = &absence{first: previous + 1, last: stillAbsent}
			all = append(all, open)
		}
		if open != nil {
			open.releases = append(open.releases, r)
		}

		// A release that takes data back is never rolled back, so it counts as stable whatever its outcome.
		if r.Outcome == api.OutcomeSucceeded || state.TakesDataBack(r) {
			stableIsTarget = bringsTarget
		}
		ranTarget = bringsTarget || (isRolledBack && stableIsTarget)
		previous = r.Number
	}
	return all
}
