package control

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The scheduler only proposes a node. This file checks the proposal against addresses and data, and writes the result
// into the service's plan.

// verdict is what becomes of a task once addresses and data have had their say on the scheduler's decision.
type verdict struct {
	node        string            // id; empty if the task has to wait
	generations map[string]uint64 // of its volumes on that node
	wait        *api.Phrase       // why it gets no node
	hold        *api.Phrase       // why its predecessor has to stop before it starts; may be nil
}

// applyVerdict sets the node of a task, or the reason why it has none.
func (p *planner) applyVerdict(pl placement, v verdict) {
	if v.node == "" {
		p.replanOnRoom(pl.svc)
	}
	if pl.isStored {
		p.applyToStoredTask(pl.servicePlan, pl.task, v)
	} else {
		p.applyToNewTask(pl.task, v)
	}
}

// review checks that a task can have an address and its data on the node that the scheduler has chosen.
func (p *planner) review(pl placement, r schedule.Request, d schedule.Decision) verdict {
	if d.Node == "" {
		return verdict{wait: d.Reason}
	}
	// Apply gives a task its addresses when it creates it. If a network is full, it stores the task without addresses
	// and without a node. So only such a stored task is checked here, and a new one needn't be.
	if pl.isStored {
		if why := p.whyAwaitAddress(r); why != nil {
			v := verdict{wait: why}
			if r.Predecessor.Room == schedule.RoomAsLastResort {
				v.hold = why // its predecessor stops first, which frees an address
			}
			return v
		}
	}
	return p.claimData(pl, d.Node, d.WhyStopFirst)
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
// always new, since a task that is held already gets no further one.
func (p *planner) applyToStoredTask(pl servicePlan, t *api.Task, v verdict) {
	if v.node != "" {
		pl.change(&api.TaskChange{Id: t.Id, NodeId: v.node, Generations: v.generations, HoldPhrase: v.hold})
	} else if v.hold != nil || !phrase.Same(phrase.ReasonOf(t.Wait), v.wait) {
		pl.change(&api.TaskChange{Id: t.Id, Wait: p.newWait(t, v.wait), HoldPhrase: v.hold})
	}
}

// decideMove lets a task leave its node if another one was found for it and its service can spare it now.
func (p *planner) decideMove(pl placement, d schedule.Decision) {
	move := pl.move
	if d.Node == "" {
		p.replanOnRoom(pl.svc)
	}
	// A node may have failed again since the task was marked.
	if phrase.Same(move.Why, phrase.Crowded) && d.Node != "" && !p.isStable(p.view.Node(d.Node), pl.svc) {
		p.replanOnRoom(pl.svc)
		return
	}
	if why := pl.plan.AdmitMove(move, d.Reason); why != nil {
		p.explainStay(pl, why)
		return
	}
	// A later pass creates and places the successor, once this task has ended. Only such a move can be admitted without
	// a node, by a drain with --stop.
	if move.StopFirst {
		pl.change(&api.TaskChange{
			Id: move.From.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: move.Why, ClearWait: true,
		})
		return
	}
	p.applyVerdict(pl, p.claimData(pl, d.Node, d.WhyStopFirst))
	if move.Next.NodeId == d.Node { // if its data has ruled the node out, the next pass decides again
		pl.plan.Changes.Create = append(pl.plan.Changes.Create, move.Next)
	}
}

// explainStay sets the wait of a task that can't leave its node yet.
func (p *planner) explainStay(pl placement, why *api.Phrase) {
	move := pl.move
	if move.IsRebalancing {
		return // the move is optional, so staying needs no explanation
	}
	if move.HasOtherWait {
		return // the two waits would replace each other in every pass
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

// stillAwaitsAddress reports whether a request's task has been waiting for an address, and can only go on doing so.
func (p *planner) stillAwaitsAddress(r schedule.Request) bool {
	if r.Predecessor.Room == schedule.RoomAsLastResort {
		return false // its predecessor can stop first to free one, which is only worth it if the scheduler finds a node
	}
	// A task that waits for another reason keeps that until a node fits, as nothing wakes it when its network fills up.
	why := p.whyAwaitAddress(r)
	return why != nil && phrase.Same(phrase.ReasonOf(r.Task.Wait), why)
}

// whyAwaitAddress returns which full network keeps a request's task from getting its addresses, or nil.
func (p *planner) whyAwaitAddress(r schedule.Request) *api.Phrase {
	if !r.Networked || len(r.Task.Addresses) > 0 {
		return nil
	}
	return p.whyNoAddress(r.Task)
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
