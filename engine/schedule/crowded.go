package schedule

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// OnlyNode returns the name of the node that runs all of a service's replicas, if there are several and Rebalance would
// move some. Otherwise it returns "". A stack's status uses it to point out replicas that would all fail together.
func OnlyNode(v state.View, svc *api.Service, now time.Time) string {
	if state.Replicas(svc) < 2 {
		return ""
	}
	tasksByNode := v.LiveByNode(svc.Id)
	if len(tasksByNode) != 1 {
		return ""
	}
	r := newRebalancer(v, now)
	m, _ := r.movable(svc)         // it doesn't matter why a service can't move
	if m == nil || !r.balance(m) { // it only changes the rebalancer's own counts
		return ""
	}
	for node, tasks := range tasksByNode { // there is only one
		if tasks > 1 {
			return v.Node(node).GetName()
		}
	}
	return ""
}
