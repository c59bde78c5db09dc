package control

import (
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
)

// keepPlace lets a service wake where its task would have stayed if it had kept running: on a paused or drained node
// that it is tied to, or on which it fell asleep and from which no other node can take it.
func (p *planner) keepPlace(r *schedule.Request) {
	id := r.Service.Id
	sleep, _ := state.LastSleep(r.Service)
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
	if r.IsTied() {
		r.Tolerant = true
	} else {
		r.Fallback = node
	}
}
