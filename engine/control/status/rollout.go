package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
)

// Rollout returns the status of a service's newest rollout, slot by slot, or of the service alone
// if it has none.
func Rollout(v state.View, svc *api.Service, now time.Time) *api.RolloutStatus {
	out := &api.RolloutStatus{Service: svc.Id, Status: Service(v, svc, now)}
	out.Status.Rollout = nil // it is in out.Rollout
	if r := v.Rollout(svc.RolloutId); r != nil {
		out.Rollout = r
		out.WaitsFor, out.Since, out.Until = rollout.Waits(v, r, now)
		out.Signals = signals(r)
		out.Traffic = trafficSplit(v, r)
		out.FromSource = v.VersionSource(svc.Stack, svc.Name, r.FromVersion, r.Release)
		out.ToSource = spec.ServiceSource(v.Release(svc.Stack, r.Release).GetSource(), svc.Name)
	}
	tasks := map[string][]*api.Task{}
	for _, t := range v.TasksOf(svc.Id) {
		tasks[t.SlotId] = append(tasks[t.SlotId], TaskAsShown(t, v.Node(t.NodeId)))
	}
	slots := v.SlotsOf(svc.Id)
	state.SortSlots(slots)
	for _, slot := range slots {
		if !state.SlotRoleOf(slot).IsRemoved() {
			out.Slots = append(out.Slots, slotStatus(v, out.Rollout, slot, tasks[slot.Id]))
		}
	}
	return out
}

// slotStatus returns the status of a slot by its serving task, else by its newest.
func slotStatus(v state.View, r *api.Rollout, slot *api.Slot, tasks []*api.Task) *api.SlotStatus {
	s := &api.SlotStatus{Id: slot.Id, Group: slot.Group, Version: slot.Version}
	var shown *api.Task
	for _, t := range tasks {
		if shown == nil || isBetterToShow(t, shown) {
			shown = t
		}
		// While the old task serves and is shown, the reason says what its successor waits for.
		if t.Version == slot.Version && !state.Ready(t) && state.Live(t) {
			s.Reason = Reason(t)
		}
	}
	if shown == nil {
		return s
	}
	s.Task = shown.Id
	s.Ready = isServing(shown)
	s.Updated = r != nil && shown.Version == r.ToVersion
	s.State = strings.ToLower(strings.TrimPrefix(shown.Status.GetState().String(), "TASK_STATE_"))
	if n := v.Node(shown.NodeId); n != nil {
		s.Node = n.Name
	}
	s.Reason = cmp.Or(s.Reason, Reason(shown))
	return s
}

func isBetterToShow(t, other *api.Task) bool {
	if isServing(t) != isServing(other) {
		return isServing(t)
	}
	return t.Attempt > other.Attempt
}

// signals returns the signals that an operator can send to a rollout now.
func signals(r *api.Rollout) []*api.Signal {
	var all []*api.Signal
	offer := func(name, text string) { all = append(all, &api.Signal{Name: name, Text: text}) }
	isUnderway := r.Outcome == ""
	if isUnderway && len(r.Journal) > 0 {
		if op := r.Journal[len(r.Journal)-1]; op.Kind == api.OpWaitSignal && op.EndedAt == nil {
			offer(op.Text, "let the strategy continue")
		}
	}
	halted := state.Halted(r)
	switch {
	case isUnderway:
		offer(api.SignalPause, "start no new step until it is resumed")
	case halted:
		offer(api.SignalResume, "continue it")
	}
	if halted || r.Outcome == api.OutcomeFailed {
		offer(api.SignalRetry, "restart it from the first step")
	}
	if CanAbort(r) {
		offer(api.SignalAbort, fmt.Sprintf("roll it back to version %s", r.FromVersion))
	}
	return all
}

// CanAbort reports whether an operator can abort a rollout, which may be nil.
func CanAbort(r *api.Rollout) bool {
	// From is nil in a service's first rollout.
	canGoBack := r.GetPhase() == api.PhaseForward && r.From != nil && r.FromVersion != r.ToVersion
	return canGoBack && (r.Outcome == "" || state.Halted(r))
}

// ShouldResume reports whether resuming, and not a retry, is the way to continue a rollout: an operator has paused it,
// or its rollback is halted, which a retry would turn around.
func ShouldResume(r *api.Rollout) bool {
	if !state.Halted(r) {
		return false
	}
	hasFailed := len(r.Journal) > 0 && r.Journal[len(r.Journal)-1].Kind == api.OpFail
	isPausedByOperator := r.Outcome == api.OutcomePaused && !hasFailed
	return isPausedByOperator || r.Phase == api.PhaseRollback
}
