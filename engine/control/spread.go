package control

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// After a reboot of node b, all replicas of web may be on node a, where they would fail together. This file marks some
// of them as `orch rebalance` does, and reconciliation moves those one at a time.

// stableNodeAge is how long a node must have been up and active before it gets tasks that serve elsewhere.
const stableNodeAge = 5 * time.Minute

// spreadIfCrowded asks tasks to move if all replicas of a service are on one node, and others have room.
func (p *planner) spreadIfCrowded(pl servicePlan) {
	svc := pl.svc
	node := p.onlyNodeOf(svc)
	if node == "" || !p.view.IsSelfHealing(svc) {
		return
	}
	if proto.Size(pl.plan.Changes) > 0 {
		return // those changes cause another pass
	}
	p.Crowded = append(p.Crowded, svc.Id)
	isAlternative := func(n *api.Node) bool { return n.Id != node && spec.CanRun(svc.Spec, n) }
	if !slices.ContainsFunc(p.view.Nodes(), isAlternative) || !p.mayMoveUnasked(svc) {
		return
	}
	moves := schedule.Spread(p.view, svc, p.now)
	if len(moves) == 0 {
		p.replanOnRoom(svc)
		return
	}
	isUnstable := func(m *api.Move) bool { return !p.isStable(p.view.NodeNamed(m.To), svc) }
	if slices.ContainsFunc(moves, isUnstable) {
		return
	}
	for _, m := range moves {
		pl.change(&api.TaskChange{Id: m.TaskId, MovePhrase: phrase.Crowded})
	}
}

// onlyNodeOf returns the id of the node that has all replicas of a service with several, or "".
func (p *planner) onlyNodeOf(svc *api.Service) string {
	replicas := int(state.Replicas(svc))
	if svc.Spec.Mode != api.ModeReplicated || replicas < 2 {
		return ""
	}
	for t := range p.view.EachTaskOf(svc.Id) {
		if !state.Live(t) {
			continue
		}
		if p.view.LiveOf(svc.Id, t.NodeId) == replicas {
			return t.NodeId
		}
		break
	}
	return ""
}

// mayMoveUnasked reports whether moving a service's tasks loses neither data nor requests, and hasn't been tried.
func (p *planner) mayMoveUnasked(svc *api.Service) bool {
	if svc.Spec.Update.GetOrder() == api.OrderStopFirst {
		return false // its successor waits for a task, so that can't take its time to finish its work
	}
	if p.isAnchor(svc) {
		return false // the tasks near it would have to follow, and may have data
	}
	mustStay := func(t *api.Task) bool { return state.Live(t) && (p.view.HoldsData(t) || state.ShouldMove(t)) }
	return !slices.ContainsFunc(p.view.TasksOf(svc.Id), mustStay)
}

// isStable reports whether a node has been usable for stableNodeAge. If not, the service is planned again by then.
func (p *planner) isStable(n *api.Node, svc *api.Service) bool {
	changes := []time.Time{
		n.CreatedAt.AsTime(), n.StatusSince.AsTime(), n.AvailabilitySince.AsTime(),
		n.LastRuntimeOutage.GetEndedAt().AsTime(),
	}
	stableAt := slices.MaxFunc(changes, time.Time.Compare).Add(stableNodeAge)
	if p.now.Before(stableAt) {
		p.wake(svc.Id, stableAt)
		return false
	}
	return true
}
