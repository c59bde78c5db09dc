package control

import (
	"strings"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// request returns the scheduler's request for a task. home is where the task's data is, or nil if it has none.
func (p *planner) request(pl servicePlan, t *api.Task) (r schedule.Request, home *place.Home) {
	r = schedule.NewRequest(p.view, p.stackOf(pl.svc), pl.svc, t, p.now)
	op := p.operationOf(t)
	if pl.svc.Spec.Mode == api.ModeGlobal {
		r.Pin = p.nodeOfGlobalSlot(t)
	} else {
		r.Predecessor = p.predecessorOf(pl, t, op)
		p.heedPreviousAttempt(&r)
	}

	// The first of these to tie the task to a node wins: its volumes, what it inherits, its anchor, and the source of
	// an operation. Only the task that an operation has prepared goes to its target in any case.
	home = p.homeOf(r)
	if home != nil {
		p.sendToData(&r, home)
	}
	if !r.IsTied() {
		p.sendToInheritance(&r)
	}
	if anchor := pl.plan.Near[t.SlotId]; anchor.Node != "" && !r.IsTied() {
		r.TieTo(anchor.Node, phrase.Quote(anchor.Slot))
	}
	// A service that wakes may return to its paused or drained node, unless --stop would have ended its task there.
	// A task with a choice only goes there if no other node fits. It keeps that fallback if an operation ties it below.
	sleptOn := p.nodeKeptDuringSleep(r)
	if !r.IsTied() && !p.view.Node(sleptOn).GetDrainStops() {
		r.FallbackNode = sleptOn
	}
	p.pinForOperation(&r, op)
	r.AcceptsInactive = p.acceptsInactivePin(r, op, sleptOn)
	return r, home
}

// acceptsInactivePin decides whether a task may start on its pinned node even if that is drained or paused. sleptOn is
// the node that its service has kept during sleep, or "".
func (p *planner) acceptsInactivePin(r schedule.Request, op slotOperation, sleptOn string) bool {
	if r.Pin == "" {
		return false
	}
	// A drain with --stop is meant to empty the node, so what was stopped stays down, even after a failed move. But if
	// db.1 crashes there, it restarts: the drain may have been waiting because the service can't spare it.
	isOnlyPrepared := state.IsStandby(r.Task) // it doesn't run before its operation commits, so --stop ignores it
	if p.view.Node(r.Pin).GetDrainStops() && !isOnlyPrepared {
		return p.isRestartInPlace(r)
	}
	// An operation may prepare its task on an inactive node if the data stays there, as in a restore. But it must not
	// bring data to such a node.
	if op.hasPreparedTask {
		return op.row.Operation.Target == op.row.Operation.Source
	}
	// An ordinary drain is the usual reason for a move, and the slot has to run until that succeeds.
	hasYetToMove := r.Pin == op.uncommittedSource
	wakesInPlace := r.IsTied() && r.Pin == sleptOn
	return hasYetToMove || wakesInPlace
}

// isRestartInPlace reports whether a replica is tied to the node on which its previous task has ended by itself.
func (p *planner) isRestartInPlace(r schedule.Request) bool {
	if !r.IsTied() || r.Service.Spec.Mode != api.ModeReplicated {
		return false
	}
	prev := p.previousAttempt(r.Task)
	for state.IsStandby(prev) { // it has never run, as when its move was canceled
		prev = p.previousAttempt(prev)
	}
	return prev.GetNodeId() == r.Pin && !state.Live(prev) && prev.Desired != api.TaskDesired_TASK_DESIRED_STOP
}

// stackOf returns the stack that declares a service. Consecutive requests mostly have the same one.
func (p *planner) stackOf(svc *api.Service) *api.StackSpec {
	if p.declaring.GetStack() != svc.Stack || p.declaring.GetNumber() != svc.Release {
		p.declaring = p.view.Release(svc.Stack, svc.Release)
	}
	return p.declaring.GetSpec()
}

// nodeOfGlobalSlot returns the id of the node that the slot of a global service's task is named after.
func (p *planner) nodeOfGlobalSlot(t *api.Task) string {
	key := strings.TrimPrefix(t.SlotId, t.ServiceId+".")
	if n := p.view.NodeNamed(state.SlotNode(&api.Slot{Key: key})); n != nil {
		return n.Id
	}
	return "none" // no node has this id, whereas an empty pin would allow every node
}
