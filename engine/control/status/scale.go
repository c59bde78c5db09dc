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

// isAutoscalingUp reports whether the tasks that a service lacks are only those that autoscale has just asked for.
func (s *summary) isAutoscalingUp() bool {
	if s.Autoscale == nil || s.Ready >= s.Want || s.tally.hasTaskOrNodeFailure {
		return false
	}
	// After a rise from 3 to 5, the first 3 tasks still have to be ready.
	explainsShortage := func(c *api.ScaleChange) bool {
		isRecentRise := c.To > c.From && s.now.Sub(c.At.AsTime()) < RiseTimeout
		return isRecentRise && s.Ready >= c.From
	}
	if !slices.ContainsFunc(s.svc.Scale.GetChanges(), explainsShortage) {
		return false
	}
	return !slices.ContainsFunc(s.view.TasksOf(s.svc.Id), hasTroubleStarting)
}

// hasTroubleStarting reports whether a task that isn't ready follows a failure, is held up by its host, or fits no
// node.
func hasTroubleStarting(t *api.Task) bool {
	if !state.Wanted(t) || state.Ready(t) {
		return false
	}
	return t.Failures > 0 || t.Status.GetHostFaultSince() != nil || phrase.IsNoNodeFits(t.Wait.GetReasonPhrase())
}

// noRoomWarning returns a warning if there is no room for all tasks that the policy wants, or "".
func (s *summary) noRoomWarning() string {
	if s.tally.slotsWithoutRoom == 0 {
		return ""
	}
	return fmt.Sprintf("autoscale wants %d tasks, but there is no room for %d of them: %s",
		s.Want, s.tally.slotsWithoutRoom, s.tally.whyNoRoom)
}
