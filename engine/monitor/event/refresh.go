package event

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// reportsFailedRelease reports whether an event says that a release has ended without success, or can't go on.
func reportsFailedRelease(e *api.Event) bool {
	switch e.Type {
	case "release.failed", "release.rolled_back", "release.paused", "release.needs_operator":
		return true
	}
	return false
}

// noteIfAutomatic adds to the event of a failed release that it was an automatic refresh, which nobody is watching.
func noteIfAutomatic(e *api.Event, v state.View) {
	if v.Release(e.Stack, e.Release).GetRefresh().GetAutomatic() {
		e.Message += " (an automatic refresh was installing newer images)"
	}
}

// addRestoreAdvice adds to the event of a failed refresh how to return to its backups, if that may be needed. No single
// row tells: the release names the backups, and the rollouts say whether the old images run again.
func addRestoreAdvice(e *api.Event, v state.View, now time.Time) {
	isNewest := v.Stack(e.Stack).GetRelease() == e.Release
	if !isNewest || len(v.Release(e.Stack, e.Release).GetRefresh().GetBackups()) == 0 {
		return
	}
	if advice := verdict.RestoreAdvice(verdict.NewJudge(v, now).Stack(e.Stack), v.Releases(e.Stack)); advice != "" {
		e.Message += "; " + advice
	}
}
