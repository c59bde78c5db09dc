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
	if p.view.Node(r.Pin).GetDrainStops() && !state.IsStandby(r.Task) {
		r.Tolerant = p.isRestartInPlace(r)
	}
}

// isRestartInPlace reports whether a replica is tied to the node on which its previous task has ended by itself.
func (p *planner) isRestartInPlace(r *schedule.Request) bool {
	if !r.IsTied() || r.Service.Spec.Mode != api.ModeReplicated {
		return false
	}
	prev := p.previousAttempt(r.Task)
	return prev.GetNodeId() == r.Pin && !state.Live(prev) && prev.Desired != api.TaskDesired_TASK_DESIRED_STOP
}
