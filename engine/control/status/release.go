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
	return NarrowToRelease(v, Stack(v, stack, now), number, now)
}

// NarrowToRelease changes the result of Stack into the result of Release, and returns it.
func NarrowToRelease(v state.View, s *api.StackStatus, number uint64, now time.Time) *api.StackStatus {
	if s == nil {
		return nil
	}
	if number == 0 { // as for a start, which doesn't wait for absent nodes either
		if !s.Stopped && !s.Removed {
			convergeWithoutAbsent(v, s, now)
		}
		return s
	}
	r := v.Release(s.Stack, number)
	switch {
	case s.Removed:
		return withOutcome(s, number, "removed", "the stack was removed")
	case s.Stopped:
		return withOutcome(s, number, "stopped", "the stack was stopped")
	case number == s.Release:
		convergeWithoutAbsent(v, s, now)
		return s
	// Only the last few releases are kept, so a release that is gone counts as superseded.
	case r == nil || r.Outcome == api.OutcomeSuperseded:
		newest := v.Release(s.Stack, s.Release)
		by := fmt.Sprintf("release %d (%s, by %s) took its place",
			newest.GetNumber(), phrase.Cause(newest), newest.GetBy())
		return withOutcome(s, number, "superseded", by)
	}
	s.Phase = r.Phase // the newest release may be queued behind this one
	return withOutcome(s, number, r.Outcome, phrase.Reason(r))
}

// withOutcome changes the status of a stack so that it reports the outcome of one release, and returns it.
func withOutcome(s *api.StackStatus, number uint64, outcome, reason string) *api.StackStatus {
	s.Release = number
	s.Outcome = outcome
	s.Reason = reason
	s.Converged = outcome == api.OutcomeSucceeded
	s.Failed = outcome != "" && outcome != api.OutcomeSucceeded

	// These describe the aftermath of the newest release.
	s.StableRelease = 0
	s.Ahead = nil
	s.FailedLog = ""
	return s
}
