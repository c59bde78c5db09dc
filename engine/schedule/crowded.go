package schedule

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// OnlyNode returns the name of the node that runs all of a service's replicas, if there are several and Rebalance would
// move some. Otherwise it returns "".
func OnlyNode(v state.View, svc *api.Service, now time.Time) string {
	if state.Replicas(svc) < 2 {
		return ""
	}
	on := v.LiveByNode(svc.Id)
	if len(on) != 1 {
		return ""
	}
	r := newRebalancer(v, now)
	if m, _ := r.movable(svc); m != nil && r.step(m) {
		for node, tasks := range on {
			if tasks > 1 {
				return v.Node(node).GetName()
			}
		}
	}
	return ""
}
