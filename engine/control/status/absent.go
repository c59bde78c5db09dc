package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/presence"
)

// A service that lacks a task because of an absent node hasn't converged, and its status says so. But neither a release
// nor a client that follows one waits for that node, as long as the service has other tasks.

// AbsentSlots has the absent nodes that a service's slots wait for, by slot id.
type AbsentSlots map[string]*presence.Absence

func findAbsent(v state.View, svc *api.Service) AbsentSlots {
	absent := AbsentSlots{}
	if svc.Removed || v.Stack(svc.Stack).GetStopped() {
		return absent
	}
	for _, slot := range v.SlotsOf(svc.Id) {
		if a := presence.OfSlot(v, svc, slot); a != nil {
			absent[slot.Id] = a
		}
	}
	return absent
}

// WaitingOutdatedTask returns the task of a slot that has an earlier version and waits to be replaced, or nil.
func WaitingOutdatedTask(slot *api.Slot, tasks []*api.Task) *api.Task {
	for _, t := range tasks {
		if state.Wanted(t) && t.Version != slot.Version && t.Wait != nil {
			return t
		}
	}
	return nil
}

// LeftOutOfRelease returns the slots without which a release judges a service that it changes.
func LeftOutOfRelease(v state.View, svc *api.Service) AbsentSlots {
	absent := findAbsent(v, svc)
	if len(absent) == v.CountRegular(svc.Id) {
		return nil // no task would show that the change works
	}
	downSinceChange := map[string]bool{}
	for _, a := range absent {
		if a.Cause == presence.Down && v.Node(a.NodeID).StatusSince.AsTime().After(svc.UpdatedAt.AsTime()) {
			downSinceChange[a.NodeID] = true
		}
	}
	if len(downSinceChange) > 1 {
		return nil // the change may be what takes them down
	}
	return absent
}

// convergeWithoutAbsent ends the wait for a release that has succeeded, if its stack only waits for absent nodes. The
// stack's reason then names them.
func convergeWithoutAbsent(v state.View, s *api.StackStatus, now time.Time) {
	if s.Outcome != api.OutcomeSucceeded || s.Failed {
		return
	}
	var notes []string
	if s.Reason != "" {
		notes = append(notes, s.Reason)
	}
	for _, current := range s.Services {
		if current.Converged {
			continue
		}
		if current.Ready == 0 {
			return // a command must not report success while a service is down
		}
		svc := v.Service(spec.ServiceID(s.Stack, current.Name))
		absent := findAbsent(v, svc)
		if len(absent) == 0 || !summarize(v, svc, absent, now).Converged {
			return
		}
		hasNoPresentSlot := len(absent) == v.CountRegular(svc.Id)
		if hasNoPresentSlot && state.Step(v.Release(s.Stack, s.Release), svc.Name) != nil {
			return // what the release has changed runs nowhere
		}
		notes = append(notes, fmt.Sprintf("service %s is waiting for a node: %s",
			svc.Name, presence.Describe(slices.Collect(maps.Values(absent)))))
	}
	s.Converged = true
	s.Reason = strings.Join(notes, "; ")
}
