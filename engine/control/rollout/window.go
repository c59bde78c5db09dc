package rollout

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Older proxies only count requests by version. So a version that is deployed again, as after a rollback, still has the
// failures of its last deployment.

// halfSlice is how much longer or shorter a window may turn out, as those proxies count in slices of time.
const halfSlice = 2500 * time.Millisecond

// WholeWindow returns the window that covers the requests to a rollout's new version, as far back as nodes can count.
// It leaves out that version's earlier deployments, and is negative if even the nodes' current slice may have one.
func WholeWindow(v state.View, r *api.Rollout, now time.Time) time.Duration {
	age := now.Sub(r.CreatedAt.AsTime())
	window := min(age+halfSlice, maxCountWindow)
	until := servedUntil(v, r)
	if until.IsZero() {
		return window
	}
	return min(window, now.Sub(until)-halfSlice) // nodes may add halfSlice to a window
}

// servedUntil returns until when a rollout's new version may have served before it, or zero if it isn't known to have.
func servedUntil(v state.View, r *api.Rollout) (until time.Time) {
	for _, earlier := range v.RolloutsOf(r.ServiceId) {
		hasVersion := earlier.FromVersion == r.ToVersion || earlier.ToVersion == r.ToVersion
		if earlier.Id == r.Id || !hasVersion {
			continue
		}
		if earlier.Outcome != api.OutcomeSucceeded && earlier.Outcome != api.OutcomeRolledBack {
			return r.CreatedAt.AsTime() // it has stopped halfway, and may have left tasks of both versions
		}
		until = span.Later(until, earlier.EndedAt.AsTime())
	}
	return until
}
