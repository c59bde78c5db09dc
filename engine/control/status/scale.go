package status

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// RiseTimeout is how long the tasks that autoscale adds may take to become ready before they count as missing.
const RiseTimeout = 2 * time.Minute

// isRising reports whether the tasks that a service lacks are only those that autoscale has just asked for.
func (s *summary) isRising() bool {
	isRecentRise := func(c *api.ScaleChange) bool {
		return c.To > c.From && s.Ready >= c.From && s.now.Sub(c.At.AsTime()) < RiseTimeout
	}
	isInTrouble := func(t *api.Task) bool {
		return state.Wanted(t) && !state.Ready(t) && (t.Failures > 0 || t.Status.GetHostFaultSince() != nil ||
			phrase.IsNoNodeFits(t.Wait.GetReasonPhrase()))
	}
	return s.Autoscale != nil && s.Ready < s.Want && !s.faulty &&
		slices.ContainsFunc(s.svc.Scale.GetChanges(), isRecentRise) &&
		!slices.ContainsFunc(s.view.TasksOf(s.svc.Id), isInTrouble)
}

// crowded returns a warning if there is no room for all tasks that the policy wants, or "".
func (s *summary) crowded() string {
	if s.excess == 0 {
		return ""
	}
	return fmt.Sprintf("autoscale wants %d tasks, but there is no room for %d of them: %s", s.Want, s.excess, s.noRoom)
}
