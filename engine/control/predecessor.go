package control

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
)

// predecessorOf returns the task that t replaces, if t may use its room.
func (p *planner) predecessorOf(pl servicePlan, t *api.Task, op slotOperation) schedule.Predecessor {
	live := p.liveTasksOf(pl)
	old := live.newestBeside(t)
	if old == nil {
		return schedule.Predecessor{}
	}
	var room schedule.RoomUse
	switch {
	case t.Hold: // the old task stops first in any case
		room = schedule.RoomFree
	case live.someAreStopping:
		// While the old task of web.1 is stopping, the new task of web.2 waits, as it may fit into that room.
		return schedule.Predecessor{}
	case p.mayShareOutage(t, old):
		return schedule.Predecessor{}
	case op.exists() && state.IsStandby(old):
		// The slot restarts during the move of its volume. Its standby only starts after t has stopped.
		room = schedule.RoomFree
	default:
		room = schedule.RoomAsLastResort // stopping first leaves the slot without a running task
	}
	return schedule.Predecessor{Task: old, Spec: p.view.Version(pl.svc.Id, old.Version).GetTask(), Room: room}
}

// mayShareOutage reports whether t is to replace a task that is only unready, while no other replica serves. Stopping
// the old task for its room would then restart one replica after the other for a fault that is elsewhere.
func (p *planner) mayShareOutage(t, old *api.Task) bool {
	isOnlyUnready := old.Version == t.Version && state.HasTurnedUnready(old)
	if !isOnlyUnready || !p.view.IsSelfHealing(p.view.Service(t.ServiceId)) {
		return false
	}
	return !slices.ContainsFunc(p.view.TasksOf(t.ServiceId), state.Serving)
}

// liveTasks has the live tasks in a service's plan, except for those that linger after they were scaled away. The plan
// only leaves out slots whose single task stays as it is.
type liveTasks struct {
	bySlot          map[string][]*api.Task
	someAreStopping bool
}

func (p *planner) liveTasksOf(pl servicePlan) *liveTasks {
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

// newestBeside returns the newest other task in t's slot that has a node, or nil.
func (live *liveTasks) newestBeside(t *api.Task) *api.Task {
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
		r.AvoidNode = prev.NodeId
	} else if p.isAnchor(r.Service) {
		r.PreferNode = prev.GetNodeId() // so that the tasks near it needn't move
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
	// All failures since the trouble began count, including the first, however long the pauses between them are.
	if troubleSince != nil && !troubleSince.AsTime().After(r.FailuresAfter) {
		r.FailuresAfter = troubleSince.AsTime().Add(-time.Nanosecond)
	}
	ro := p.view.Rollout(r.Service.RolloutId)
	isInRollout := ro != nil && ro.Outcome == "" // each batch would wait for the same bad node
	r.AvoidsFailedNodes = troubleSince != nil || isInRollout
}

// isAnchor reports whether a service of the same stack runs near svc.
func (p *planner) isAnchor(svc *api.Service) bool {
	return slices.ContainsFunc(p.view.Needing(svc.Id), func(other *api.Service) bool {
		return other.Stack == svc.Stack && other.Spec.GetPlacement().GetNear() == svc.Name
	})
}
