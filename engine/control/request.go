package control

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// request returns the scheduler's request for a task. Tasks of global services are pinned to their
// node, those with data to the node that has it, and others with an anchor to its node.
func (p *planner) request(pl planned, t *api.Task) schedule.Request {
	svc := pl.svc
	// schedule.Request explains the fields.
	r := schedule.Request{
		Task: t, Service: svc, Spec: cmp.Or(p.view.Version(svc.Id, t.Version).GetTask(), svc.Spec.GetTask()),
		Stack:     p.stackOf(svc),
		Networked: len(p.view.AttachedTo(svc.Id, t.Version)) > 0,
		External:  p.view.ExternalNetworks(svc.Id, t.Version),
		Volumes:   p.view.ExternalVolumes(t),
		Forget:    p.now.Add(-schedule.FailureMemory),
	}
	// The order matters, because later steps read or override what earlier ones have set:
	//   - offerPredecessorsRoom sets Instead or Before, and heedPreviousAttempt sets Avoid, Keep, Forget and Wary.
	//   - tieToData sets Unfit and Together, and pins the task to its copy. The pin may be Loose if that has no data.
	//   - followAnchor replaces an empty or loose pin.
	//   - keepPlace lets a waking service use a drained node: it sets Tolerant for a firm pin, and otherwise Fallback.
	//   - followOperation may override the pin, Tolerant and Volumes, and turn Before into Instead, as during a move.
	//   - heedDrain takes back Tolerant and Fallback for a node that is drained with --stop.
	if svc.Spec.Mode == api.ModeGlobal {
		r.Pin = p.nodeOfGlobalSlot(t)
		p.tieToData(&r)
	} else {
		p.offerPredecessorsRoom(pl, &r)
		p.heedPreviousAttempt(&r)
		p.tieToData(&r)
		followAnchor(&r, pl.plan.Near[t.SlotId])
		p.keepPlace(&r)
	}
	p.followOperation(&r)
	p.heedDrain(&r)
	return r
}

// offerPredecessorsRoom lets a task have the room of the task that it replaces. The scheduler counts the room of
// Instead as free, and uses that of Before only if no node has room for both tasks.
func (p *planner) offerPredecessorsRoom(pl planned, r *schedule.Request) {
	live := p.liveTasksOf(pl)
	old := live.predecessorOf(r.Task)
	if old == nil {
		return
	}
	oldSpec := p.view.Version(pl.svc.Id, old.Version).GetTask()
	if r.Task.Hold { // the old task stops first in any case
		r.Instead, r.InsteadSpec = old, oldSpec
	} else if !live.someAreStopping {
		// Stopping first leaves the slot without a running task, so it is the last resort. While the old task of web.1
		// is stopping, the new task of web.2 waits instead, as it may fit into the room that becomes free.
		r.Before, r.BeforeSpec = old, oldSpec
	}
}

// liveTasks has the live tasks in a service's plan, except for those that linger after they were scaled away. The plan
// only leaves out slots whose single task stays as it is.
type liveTasks struct {
	bySlot          map[string][]*api.Task
	someAreStopping bool
}

func (p *planner) liveTasksOf(pl planned) *liveTasks {
	if live := p.live[pl.svc.Id]; live != nil {
		return live
	}
	live := &liveTasks{bySlot: map[string][]*api.Task{}}
	for _, t := range pl.plan.Tasks {
		if !state.Live(t) || state.IsLingering(t) {
			continue
		}
		live.bySlot[t.SlotId] = append(live.bySlot[t.SlotId], t)
		if !state.Wanted(t) {
			live.someAreStopping = true
		}
	}
	if p.live == nil {
		p.live = map[string]*liveTasks{}
	}
	p.live[pl.svc.Id] = live
	return live
}

// predecessorOf returns the newest other task in t's slot that has a node, or nil.
func (live *liveTasks) predecessorOf(t *api.Task) *api.Task {
	for _, other := range slices.Backward(live.bySlot[t.SlotId]) {
		if other.Id != t.Id && other.NodeId != "" {
			return other
		}
	}
	return nil
}

// heedPreviousAttempt makes a request avoid or prefer nodes because of the slot's previous task.
func (p *planner) heedPreviousAttempt(r *schedule.Request) {
	if r.Task.Attempt <= 1 {
		return
	}
	prev := p.previousAttempt(r.Task)
	p.avoidFailedNodes(r, prev)
	// The previous task was asked to leave its node, so its successor shouldn't return there.
	if state.ShouldMove(prev) {
		r.Avoid = prev.NodeId
	} else if p.isAnchor(r.Service) {
		r.Keep = prev.GetNodeId() // so that the tasks near it needn't move
	}
}

// previousAttempt returns the task before t in its slot, or nil if there is none or it was deleted.
func (p *planner) previousAttempt(t *api.Task) *api.Task {
	return p.view.Task(state.TaskID(t.SlotId, t.Attempt-1))
}

// avoidFailedNodes makes the nodes where a version has failed the last choice, for a slot that is in trouble or in a
// rollout. For other slots, those failures only break ties.
func (p *planner) avoidFailedNodes(r *schedule.Request, prev *api.Task) {
	// A slot is in trouble if its host has kept prev from starting, or if several tasks have failed in a row. If both
	// apply, FailingSince is the earlier time, because that series began before prev.
	troubleSince := prev.GetStatus().GetHostFaultSince()
	if r.Task.Failures > 1 { // a single failure may come from a reboot
		troubleSince = r.Task.FailingSince
	}
	// All failures since the trouble began count, however long the pauses between the attempts are. The scheduler
	// ignores failures up to and including Forget, so that is set to just before the first failure.
	if troubleSince != nil && !troubleSince.AsTime().After(r.Forget) {
		r.Forget = troubleSince.AsTime().Add(-time.Nanosecond)
	}
	ro := p.view.Rollout(r.Service.RolloutId)
	isInRollout := ro != nil && ro.Outcome == "" // each batch would wait for the same bad node
	r.Wary = troubleSince != nil || isInRollout  // avoid those nodes even at the cost of balance
}

// followAnchor pins a request to the node of its anchor, unless its data ties it to a node.
func followAnchor(r *schedule.Request, anchor reconcile.Anchor) {
	if anchor.Node != "" && (r.Pin == "" || r.Loose) {
		r.Pin = anchor.Node
		r.PinWhy = phrase.Quote(anchor.Slot)
		r.Loose = false
	}
}

// stackOf returns the stack that declares a service. Consecutive requests mostly have the same one.
func (p *planner) stackOf(svc *api.Service) *api.StackSpec {
	if p.declaring.GetStack() != svc.Stack || p.declaring.GetNumber() != svc.Release {
		p.declaring = p.view.Release(svc.Stack, svc.Release)
	}
	return p.declaring.GetSpec()
}

// isAnchor reports whether a service of the same stack runs near svc.
func (p *planner) isAnchor(svc *api.Service) bool {
	return slices.ContainsFunc(p.view.Needing(svc.Id), func(other *api.Service) bool {
		return other.Stack == svc.Stack && other.Spec.GetPlacement().GetNear() == svc.Name
	})
}

// nodeOfGlobalSlot returns the id of the node that the slot of a global service's task is named after.
func (p *planner) nodeOfGlobalSlot(t *api.Task) string {
	key := strings.TrimPrefix(t.SlotId, t.ServiceId+".")
	if n := p.view.NodeNamed(state.SlotNode(&api.Slot{Key: key})); n != nil {
		return n.Id
	}
	return "none" // no node has this id, whereas an empty pin would allow every node
}
