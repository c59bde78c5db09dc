package control

import (
	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
)

// heedDrain keeps tasks off a node that is drained with --stop. It is the last step of a request, and takes back the
// two ways in which earlier steps allow a drained node: Fallback, and Tolerant for the pinned node.
//
// There are two exceptions. The standby of an operation on volumes goes where the operation sends it. And if db.1 has
// its volume on the node, and crashes before the drain could stop it, it restarts there: the drain may have been
// waiting because the service can't spare it.
func (p *planner) heedDrain(r *schedule.Request) {
	if p.view.Node(r.Fallback).GetDrainStops() {
		r.Fallback = ""
	}
	if p.view.Node(r.Pin).GetDrainStops() && !state.IsStandby(r.Task) {
		r.Tolerant = p.isRestartInPlace(r) // it replaces whatever the earlier steps have set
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
