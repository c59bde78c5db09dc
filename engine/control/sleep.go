package control

import (
	"cmp"

	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
)

// nodeKeptDuringSleep returns the node on which a waking service would have stayed if it had kept running, or "". For
// example, db has its volume on node a, and sleeps while a is drained. A running task would have stayed with the
// volume, so db may wake there, although a takes no new tasks.
func (p *planner) nodeKeptDuringSleep(r schedule.Request) string {
	id := r.Service.Id
	sleep, _ := state.LastSleep(r.Service) // the change with which it last fell asleep, or nil
	// This only applies to the one slot with which a service wakes. An operation on volumes places its standby itself.
	if sleep == nil || state.IsStandby(r.Task) || r.Task.SlotId != state.SlotID(id, p.view.WakingKey(id)) {
		return ""
	}
	node := cmp.Or(r.Pin, sleep.NodeId)
	for _, t := range p.view.PlacedSince(id, sleep) {
		if state.Wanted(t) || t.NodeId != node {
			return "" // the service is awake already, or has run elsewhere since it slept
		}
	}
	if reconcile.SkipsBackoff(p.view, r.Task, p.now) {
		return "" // the task would follow a failure on that node without the pause that the restart policy requires
	}
	return node
}
