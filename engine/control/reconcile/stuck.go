package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// hostPatience is how long a host may keep a task from starting before another node is tried. It doubles with each
// node that the slot has just left for that reason, since all of them may merely be slow.
const hostPatience = 10 * time.Second

// whyStuck returns why its host has kept a task from starting for too long, or nil.
func (s *service) whyStuck(t *api.Task) *api.Phrase {
	since := t.Status.GetHostFaultSince()
	if since == nil || hasStarted(t) {
		return nil
	}
	patience := hostPatience
	if t.Status.UnobservedSince != nil { // a runtime that doesn't answer is treated like a node that is down
		patience = s.rescheduleAfter(t)
	}
	if n := s.countHostChanges(t); n > 0 {
		patience = max(patience, hostPatience<<min(n, maxDoublings))
	}
	if until := since.AsTime().Add(patience); s.now.Before(until) {
		s.wakeAt(until)
		return nil
	}
	return phrase.NodeCannotStart(s.node(t.NodeId).GetName(), t.Status.Message)
}

// maxDoublings limits hostPatience to 160 s.
const maxDoublings = 4

// countHostChanges returns how many attempts in a row before t have left a node that couldn't start them. The count
// ends at the first task that doesn't exist, at the latest.
func (s *service) countHostChanges(t *api.Task) (n uint64) {
	for hasLeftFaultyHost(s.view.Task(state.TaskID(t.SlotId, t.Attempt-n-1))) {
		n++
	}
	return n
}

// hasLeftFaultyHost reports whether a task, which may be nil, was stopped because its node couldn't start it.
func hasLeftFaultyHost(t *api.Task) bool {
	// Only the kind of reason is compared, so its arguments don't matter.
	return t.GetStopReasonPhrase().GetCode() == phrase.NodeCannotStart("", "").Code
}

// leaveIfStuck lets a task leave a host that can't start it, which has a full disk, say. If the task stayed, a rollout
// would fail although the version is good and other nodes could run it.
func (s *service) leaveIfStuck(slot *api.Slot, t *api.Task) {
	if why := s.whyStuck(t); why != nil && !s.isTied(slot, t) {
		s.evictions = append(s.evictions, eviction{slot, t, why}) // planMoves has the scheduler look for a node
	}
}
