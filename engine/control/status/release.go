package status

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Release returns the status of a stack for clients that wait for one of its releases: a later
// release, or the end of the stack, doesn't count as success of that one. 0 is the newest release.
func Release(v state.View, stack string, number uint64, now time.Time) *api.StackStatus {
	s := Stack(v, stack, now)
	if s == nil || number == 0 {
		return s
	}
	r, newest := v.Release(stack, number), v.Release(stack, s.Release)
	end := func(outcome, reason string) *api.StackStatus {
		s.Release, s.Outcome, s.Reason = number, outcome, reason
		s.StableRelease, s.Ahead, s.FailedLog = 0, nil, "" // they are about the newest release
		s.Converged, s.Failed = outcome == api.OutcomeSucceeded, outcome != "" && outcome != api.OutcomeSucceeded
		return s
	}
	switch {
	case s.Removed:
		return end("removed", "the stack was removed")
	case s.Stopped:
		return end("stopped", "the stack was stopped")
	case number == s.Release:
		return s
	case r == nil || r.Outcome == api.OutcomeSuperseded:
		by := fmt.Sprintf("release %d (%s, by %s) took its place",
			newest.GetNumber(), phrase.Cause(newest), newest.GetBy())
		return end("superseded", by)
	}
	return end(r.Outcome, phrase.Reason(r))
}
