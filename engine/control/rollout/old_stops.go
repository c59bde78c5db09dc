package rollout

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A new task often can't start until an old one has stopped, which may take all of its stop_grace. That says nothing
// about the new version, so the timeout only starts afterward. The wait records that time in Op.StopsEnd, because the
// row of a task that has stopped may be deleted at once.

// noteStops updates the StopsEnd of a wait for health, and reports whether it has changed.
func (s *step) noteStops(op *api.Op) (hasChanged bool) {
	recorded := op.StopsEnd.AsTime()
	limit := s.limitOfAwaitedStops(op)
	switch {
	case limit.After(s.now) && limit.After(recorded):
		op.StopsEnd = timestamppb.New(limit)
	case !limit.After(s.now) && recorded.After(s.now): // the tasks have stopped before their limit
		op.StopsEnd = timestamppb.New(s.now)
	default:
		// A stop that overruns its limit gets no more time. So the timeout runs, and ends the wait.
		return false
	}
	op.Deadline = timestamppb.New(s.readyDeadline(op, nil, op.StopsEnd.AsTime()))
	return true
}

// limitOfAwaitedStops returns by when the tasks must have ended that may keep those of a wait from starting, or zero.
func (s *step) limitOfAwaitedStops(op *api.Op) (limit time.Time) {
	mayAwaitOtherSlots := false
	for _, id := range op.Slots {
		next := s.wantedTask(id, s.target())
		if next.GetStatus().GetStartedAt() != nil || state.SlotRoleOf(s.view.Slot(id)).IsRemoved() {
			continue
		}
		if next != nil && next.NodeId != "" && !next.Hold {
			continue // its node is free to start it
		}
		for _, t := range s.view.TasksIn(id) {
			limit = span.Later(limit, s.view.StopLimit(t))
			// An old task keeps running while min_available needs it, as when another slot is being replaced.
			mayAwaitOtherSlots = mayAwaitOtherSlots || (state.Wanted(t) && t != next && t.Wait != nil)
		}
		// It may lack the room, the share of max_surge, the port or the volume that any other task still has.
		mayAwaitOtherSlots = mayAwaitOtherSlots || next == nil || next.Wait != nil
	}
	if mayAwaitOtherSlots { // this reads all tasks, so an ordinary batch does without it
		return s.limitOfAllStops()
	}
	return limit
}

// limitOfAllStops returns the latest limit for the stop of a task of the service, or of a removed one that it may
// replace.
func (s *step) limitOfAllStops() (limit time.Time) {
	for _, svc := range s.view.ServicesOf(s.svc.Stack) {
		if svc.Id != s.svc.Id && !svc.Removed {
			continue
		}
		for t := range s.view.EachTaskOf(svc.Id) {
			limit = span.Later(limit, s.view.StopLimit(t))
		}
	}
	return limit
}

// becauseOfStop is like because for a slot whose new task isn't created until an old one has stopped. It returns "" for
// any other slot.
func (s *step) becauseOfStop(slot *api.Slot) string {
	const waits = ": its new task is waiting for the old task "
	isStopping := func(t *api.Task) bool { return !s.view.StopLimit(t).IsZero() && !t.Unreachable }
	awaitsSurge := state.SlotRoleOf(slot).InSurge()
	for _, t := range s.view.TasksIn(slot.Id) {
		if isStopping(t) {
			return waits + Short(t.Id) + " to stop"
		}
		awaitsSurge = awaitsSurge || t.Wait.GetReasonPhrase().GetCode() == phrase.MaxSurge("").Code
	}
	if !awaitsSurge {
		return ""
	}
	var first *api.Task // the stop of any task makes room, and this one has had the most time
	for t := range s.view.EachTaskOf(s.svc.Id) {
		if isStopping(t) && (first == nil || t.StopSince.AsTime().Before(first.StopSince.AsTime())) {
			first = t
		}
	}
	if first == nil {
		return ""
	}
	return waits + Short(first.Id) + " to stop, which counts against max_surge"
}
