package refresh

import (
	"fmt"
	"maps"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// The pause after a refusal doubles with each further one. Each attempt may cost a backup and requests to a registry.
const firstPause, maxPause = 15 * time.Minute, 24 * time.Hour

// Refusals has the refreshes that couldn't be made into a release, by stack. They are only in the leader's memory, so a
// new leader tries once more. nil has none.
type Refusals map[string]refusal

type refusal struct {
	base    uint64 // the stack's newest release then; a later one may have removed the cause
	reason  string
	pause   time.Duration
	retryAt time.Time
}

// With returns the refusals with one more, and without those that no longer apply.
func (all Refusals) With(v state.View, step *Step, reason error, now time.Time) Refusals {
	next := Refusals{}
	maps.Copy(next, all)
	maps.DeleteFunc(next, func(stack string, r refusal) bool { return v.Stack(stack).GetRelease() != r.base })
	pause := min(max(2*next[step.Stack].pause, firstPause), maxPause)
	next[step.Stack] = refusal{base: step.Base, reason: reason.Error(), pause: pause, retryAt: now.Add(pause)}
	return next
}

// Why returns a sentence that says why the last refresh of a stack was refused, or "" if it wasn't.
func (all Refusals) Why(v state.View, stack string) string {
	r, isKnown := all[stack]
	if !isKnown || r.base != v.Stack(stack).GetRelease() {
		return ""
	}
	return fmt.Sprintf("its last automatic refresh was refused: %s; it is retried later, and `orch stack refresh %s` "+
		"tries it now", r.reason, stack)
}

// retryAt returns the end of a stack's pause, or zero if it has none.
func (all Refusals) retryAt(st *api.Stack) time.Time {
	if r := all[st.Name]; r.base == st.Release {
		return r.retryAt
	}
	return time.Time{}
}
