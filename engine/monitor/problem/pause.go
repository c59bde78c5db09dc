package problem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// A move or a backup stops tasks for a time that an operator has accepted: its MaxStop. Doctor shows that outage like
// any other, but it counts as planned, so that nobody gets an alarm for it.

// isInAcceptedPause reports whether an operation has stopped tasks of a service, given by id, and has time left.
func (ev *Evidence) isInAcceptedPause(service string) bool {
	isOwn := func(slot string) bool { return strings.HasPrefix(slot, service+".") }
	return slices.ContainsFunc(ev.Volumes, func(v *api.VolumeStatus) bool {
		op := v.Row.Operation
		if !v.Row.Busy() || op.StoppedAt == nil || !slices.ContainsFunc(op.Slots, isOwn) {
			return false
		}
		return ev.Now.Sub(op.StoppedAt.AsTime()) < op.MaxStop.AsDuration()
	})
}

// hasOnlyFailedInPause reports whether the first and the last of some failed requests both belong to the time in which
// an operation had stopped tasks of their stack. A quiet site's symptom outlasts that by minutes.
func (ev *Evidence) hasOnlyFailedInPause(stack string, first *timestamppb.Timestamp, last time.Time) bool {
	if first == nil || last.IsZero() {
		return false // the agents are too old to say
	}
	return slices.ContainsFunc(ev.Volumes, func(v *api.VolumeStatus) bool {
		op := v.Row.Operation
		if v.Row.Stack() != stack || op.GetStoppedAt() == nil {
			return false
		}
		start := op.StoppedAt.AsTime()
		length := cmp.Or(op.Stopped, op.MaxStop).AsDuration() // Stopped is only set once the pause has ended
		end := start.Add(length + Notice)                     // clients of a database need a moment to reconnect
		return !first.AsTime().Before(start) && !last.After(end)
	})
}
