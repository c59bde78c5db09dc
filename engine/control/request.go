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

	// The first of these to tie the task to a node wins: its data, its anchor, and the source of an operation. Only
	// the task that an operation has prepared goes to its target in any case.
	home = p.homeOf(r)
	if home != nil {
		p.sendToData(&r, home)
	}
	if anchor := pl.plan.Near[t.SlotId]; anchor.Node != "" && !r.IsTied() {
		r.TieTo(anchor.Node, phrase.Quote(anchor.Slot))
	}
	// A service that wakes may return to its paused or drained node, unless --stop would have ended its task there.
	sleptOn := p.nodeKeptDuringSleep(r)
	if !r.IsTied() && !p.view.Node(sleptOn).GetDrainStops() {
		r.FallbackNode = sleptOn
	}
	p.pinForOperation(&r, op)
	r.AcceptsInactive = p.acceptsInactivePin(r, op, sleptOn)
	return r, home
}

// acceptsInactivePin decides whether a task may start on its pinned node even if that is drained or paused.
func (p *planner) acceptsInactivePin(r schedule.Request, op slotOperation, sleptOn string) bool {
	switch {
	case r.Pin == "":
		return false
	case p.view.Node(r.Pin).GetDrainStops() && !state.IsStandby(r.Task):
		// A drain with --stop is meant to empty the node. But if db.1 crashes there before the drain could stop it, it
		// restarts: the drain may have been waiting because the service can't spare it. A standby goes where its
		// operation sends it.
		return p.isRestartInPlace(r)
	case op.hasPreparedTask:
		return op.row.Operation.Target == op.row.Operation.Source // the data stays on its node
	case r.Pin == op.uncommittedSource:
		return true // a drain is the usual reason for a move, and the slot has to run until that succeeds
	}
	return r.IsTied() && r.Pin == sleptOn // a task that has a choice gets that node as its FallbackNode instead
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

// isRestartInPlace reports whether a replica is tied to the node on which its previous task has ended by itself.
func (p *planner) isRestartInPlace(r schedule.Request) bool {
	if !r.IsTied() || r.Service.Spec.Mode != api.ModeReplicated {
		return false
	}
	prev := p.previousAttempt(r.Task)
	return prev.GetNodeId() == r.Pin && !state.Live(prev) && prev.Desired != api.TaskDesired_TASK_DESIRED_STOP
}
