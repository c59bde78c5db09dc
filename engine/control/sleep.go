package control

import (
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
)

// keepPlace lets a service wake where its task would have stayed if it had kept running. For example, db has its volume
// on node a, and sleeps while a is drained. A running task would have stayed with the volume, so db may wake there,
// although a takes no new tasks.
func (p *planner) keepPlace(r *schedule.Request) {
	id := r.Service.Id
	sleep, _ := state.LastSleep(r.Service) // the change with which it last fell asleep, or nil
	// This only applies to the one slot with which a service wakes. An operation on volumes places its standby itself.
	if sleep == nil || state.IsStandby(r.Task) || r.Task.SlotId != state.SlotID(id, p.view.WakingKey(id)) {
		return
	}
	node := r.Pin
	if node == "" {
		node = sleep.NodeId
	}
	for _, t := range p.view.PlacedSince(id, sleep) {
		if state.Wanted(t) || t.NodeId != node {
			return // the service is awake already, or has run elsewhere since it slept
		}
	}
	if reconcile.SkipsBackoff(p.view, r.Task, p.now) {
		return // the task would follow a failure on that node without the pause that the restart policy requires
	}
	// A task that is tied to the node accepts it in any case. Any other task only does if no active node fits.
	if r.IsTied() { // its data or its anchor allows no other node
		r.Tolerant = true
	} else {
		r.Fallback = node
	}
}
