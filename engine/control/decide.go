package control

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The scheduler only proposes a node. This file checks the proposal against addresses and data, and writes the result
// into the service's plan. A task is "held" if its node prepares it, but only starts it after its predecessor in the
// slot has stopped. A move is for a task that still has a node, but should leave it (see reconcile.Move).

// verdict is what becomes of a task once addresses and data have had their say on the scheduler's decision.
type verdict struct {
	node        string            // id; empty if the task has to wait
	generations map[string]uint64 // of its volumes on that node
	wait        *api.Phrase       // why it gets no node
	hold        *api.Phrase       // why its predecessor has to stop before it starts; may be nil
}

// decide sets the node of a task, or the reason why it has none.
func (p *planner) decide(pl planned, r schedule.Request, d schedule.Decision) {
	t := r.Task
	stored := p.view.Task(t.Id) // nil if this plan creates the task
	v := p.review(pl, r, d, stored)
	if v.node == "" {
		p.markUnplaced(pl.svc) // plan for it again when there may be more room
	}
	if stored == nil {
		p.applyToNewTask(t, v)
	} else {
		p.applyToStoredTask(pl, t, v)
	}
}

// review checks that a task can have an address and its data on the node that the scheduler has chosen.
func (p *planner) review(pl planned, r schedule.Request, d schedule.Decision, stored *api.Task) verdict {
	if d.Node == "" {
		return verdict{wait: d.Reason}
	}
	// Apply gives a task its addresses when it creates it. If a network is full, it stores the task without addresses
	// and without a node. So only such a stored task is checked here, and a new one needn't be.
	if stored != nil && r.Networked && len(stored.Addresses) == 0 {
		if why := p.whyNoAddress(r.Task); why != nil {
			v := verdict{wait: why}
			// Before is the task that this one replaces, if that may stop first.
			if r.Before != nil {
				v.hold = why // its predecessor stops first, which frees an address
			}
			return v
		}
	}
	// A decision with both a node and a reason means that there is only room once the predecessor has stopped.
	return p.claimData(pl, r.Task, d.Node, d.Reason)
}

// applyToNewTask changes the task itself, which still belongs to the plan that creates it.
func (p *planner) applyToNewTask(t *api.Task, v verdict) {
	if v.node == "" {
		t.Wait = p.newWait(t, v.wait)
		return
	}
	t.NodeId = v.node
	t.Generations = v.generations
	t.Wait = nil
	t.Hold = t.Hold || v.hold != nil
	t.HoldWhyPhrase = v.hold
	t.Status = &api.TaskStatus{
		TaskId: t.Id, State: api.TaskState_TASK_STATE_ASSIGNED, StateSince: timestamppb.New(p.now),
	}
}

// applyToStoredTask adds a change to the plan, unless the task only goes on waiting for the same reason. A hold is
// always a change, because a task that is held already has no Request.Before, and so gets no further hold.
func (p *planner) applyToStoredTask(pl planned, t *api.Task, v verdict) {
	if v.node != "" {
		pl.change(&api.TaskChange{Id: t.Id, NodeId: v.node, Generations: v.generations, HoldPhrase: v.hold})
	} else if v.hold != nil || !phrase.Same(phrase.ReasonOf(t.Wait), v.wait) {
		pl.change(&api.TaskChange{Id: t.Id, Wait: p.newWait(t, v.wait), HoldPhrase: v.hold})
	}
}

// decideMove lets a task leave its node if another one was found for it and its service can spare it now.
func (p *planner) decideMove(pl planned, move reconcile.Move, d schedule.Decision) {
	if d.Node == "" {
		p.markUnplaced(pl.svc)
	}
	if why := admitMove(pl.plan, move, d); why != nil {
		p.explainStay(pl, move, why)
		return
	}
	if move.StopFirst { // a later pass creates and places the successor, once this task has ended
		pl.change(&api.TaskChange{
			Id: move.From.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: move.Why, ClearWait: true,
		})
		return
	}
	// The successor starts first. It isn't stored yet, so decide sets its node in place, and it is only created if it
	// gets one. For a new task, decide reads nothing else of the request.
	p.decide(pl, schedule.Request{Task: move.Task}, d)
	if move.Task.NodeId == d.Node { // if its data has ruled the node out, the next pass decides again
		pl.plan.Changes.Create = append(pl.plan.Changes.Create, move.Task)
	}
}

// admitMove returns why a task can't leave its node now. If it can, admitMove counts it against Plan.Spare where that
// applies, and returns nil.
func admitMove(plan *reconcile.Plan, move reconcile.Move, d schedule.Decision) *api.Phrase {
	if d.Node == "" {
		// Only a drain with --stop ends a task that has nowhere to go.
		switch {
		case !move.Stops:
			return d.Reason
		case move.Stays != nil:
			// The task can't stop yet, as for min_available.
			return move.Stays
		// It stops together with the other replicas that can't leave the node, which the bounds don't limit.
		case move.Together:
			return nil
		}
	}
	if move.Free {
		return nil // it doesn't serve
	}
	if plan.Spare == 0 { // no more serving tasks may leave in this pass
		return phrase.LeavesLater
	}
	plan.Spare--
	return nil
}

// explainStay sets the wait of a task that can't leave its node yet.
func (p *planner) explainStay(pl planned, move reconcile.Move, why *api.Phrase) {
	if move.Wish {
		return // the move is optional, as for rebalancing, so staying needs no explanation
	}
	if move.Explained {
		return // reconcile has given the task another wait, and the two would replace each other in every pass
	}
	reason := phrase.Because(move.Why, why)
	if !phrase.Same(phrase.ReasonOf(move.From.Wait), reason) {
		pl.change(&api.TaskChange{Id: move.From.Id, Wait: p.newWait(move.From, reason)})
	}
}

// newWait returns a wait of t, which keeps the start of the one that it replaces.
func (p *planner) newWait(t *api.Task, reason *api.Phrase) *api.Wait {
	w := &api.Wait{ReasonPhrase: reason, Since: timestamppb.New(p.now)}
	if t.Wait != nil {
		w.Since = t.Wait.Since
	}
	return w
}

// whyNoAddress returns which network has no address left for a task, or nil.
func (p *planner) whyNoAddress(t *api.Task) *api.Phrase {
	version := state.VersionID(t.ServiceId, t.Version)
	full, known := p.noAddress[version]
	if !known {
		if p.noAddress == nil {
			p.noAddress = map[string]*api.Phrase{}
		}
		full = p.view.WhyNoAddress(t.ServiceId, t.Version)
		p.noAddress[version] = full
	}
	return full
}
