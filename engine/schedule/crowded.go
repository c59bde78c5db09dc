package schedule

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// Spread returns the moves that Rebalance would make for one service if all of its replicas are on one node.
func Spread(v state.View, svc *api.Service, now time.Time) []*api.Move {
	tasksByNode := v.LiveByNode(svc.Id)
	if state.Replicas(svc) < 2 || len(tasksByNode) != 1 {
		return nil
	}
	for _, tasks := range tasksByNode { // there is only one
		if tasks < 2 {
			return nil
		}
	}
	r := newRebalancer(v, now)
	if m, _ := r.movable(svc); m != nil { // it doesn't matter why a service can't move
		r.balance(m)
	}
	return r.sorted()
}

// OnlyNode returns the name of the node that runs all of a service's replicas, if Spread would move some. Otherwise it
// returns "". A stack's status uses it to point out replicas that would all fail together.
func OnlyNode(v state.View, svc *api.Service, now time.Time) string {
	if moves := Spread(v, svc, now); len(moves) > 0 {
		return moves[0].From
	}
	return ""
}
