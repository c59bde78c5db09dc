package control

import (
	"cmp"
	"slices"

	"orch/engine/api"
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
	node := cmp.Or(r.Pin, sleep.NodeId)
	hasPlace := func(t *api.Task) bool { return state.Wanted(t) || t.NodeId != node }
	switch {
	case slices.ContainsFunc(p.view.PlacedSince(id, sleep), hasPlace), reconcile.SkipsBackoff(p.view, r.Task, p.now):
	case r.IsTied():
		r.Tolerant = true
	default:
		r.Fallback = node
	}
}
