package control

import (
	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
)

// heedDrain keeps tasks off a node that is drained with --stop, whatever else would let them start there. The exception
// is a pinned task that has ended before the drain could stop it: its service may not be able to spare it.
func (p *planner) heedDrain(r *schedule.Request) {
	if p.view.Node(r.Fallback).GetDrainStops() {
		r.Fallback = ""
	}
	if t := r.Task; p.view.Node(r.Pin).GetDrainStops() && !state.IsStandby(t) {
		prev := p.view.Task(state.TaskID(t.SlotId, t.Attempt-1))
		r.Tolerant = r.IsTied() && prev.GetNodeId() == r.Pin && !state.Live(prev) &&
			prev.Desired != api.TaskDesired_TASK_DESIRED_STOP && r.Service.Spec.Mode == api.ModeReplicated
	}
}
