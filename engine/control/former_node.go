package control

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// After a power cut, nodes become usable one after the other, and the first one would get all replicas. So a slot waits
// briefly for its former node, but only if the node that it would get has been out as well. The tasks of a single lost
// host don't wait.
//
// For example, web.1 ran on a and web.2 on b, and a is back first. The scheduler chooses a for web.2, but
// shouldAwaitFormerNode objects, and startFormerWait sets the wait. In later passes, enqueueTask keeps the task
// from the scheduler until b is back or the time is up. The task's wait is the only record of all this.

// formerNodeTimeout is how long a slot waits for its former node, and how long a node counts as just restarted.
const formerNodeTimeout = 10 * time.Second

// bootingFormerNode returns the node that the slot of a request had last, if that may soon be usable again but isn't
// now. Otherwise, and for tasks that can't pile up, it returns nil.
func (p *planner) bootingFormerNode(r schedule.Request) *api.Node {
	t := r.Task
	if r.Service.Spec.Mode != api.ModeReplicated || state.Replicas(r.Service) < 2 {
		return nil // its tasks can't pile up on one node
	}
	if r.Pin != "" || t.Attempt == 1 {
		return nil // it has no choice, or no former node
	}
	// Package reconcile would take the wait of a held task for a lack of room (see lacksOnlyRoom), and could stop its
	// predecessor before it is prepared.
	if t.Hold {
		return nil
	}
	// Only the last task that had a node counts. A node that is drained, paused or removed won't be back by itself.
	for _, prev := range slices.Backward(p.view.TasksIn(t.SlotId)) {
		if prev.NodeId == "" {
			continue
		}
		if n := p.view.Node(prev.NodeId); n.GetAvailability() == api.NodeActive && schedule.MayBeBooting(n, r) {
			return n
		}
		return nil
	}
	return nil
}

// formerWaitEnd returns when a task's wait for its former node ends. It returns the zero time if it has no such wait,
// or the node is back. The end isn't stored in Wait.Deadline, because a service counts as failing once that has passed.
func (p *planner) formerWaitEnd(r schedule.Request) time.Time {
	wait := r.Task.Wait
	if wait == nil {
		return time.Time{}
	}
	former := p.bootingFormerNode(r)
	if former == nil || !phrase.Same(phrase.ReasonOf(wait), phrase.AwaitsFormerNode(former.Name)) {
		return time.Time{}
	}
	return wait.Since.AsTime().Add(formerNodeTimeout)
}

// replanForFormerNode plans for a service again when a node changes, or at the end of its wait.
func (p *planner) replanForFormerNode(svc *api.Service, end time.Time) {
	p.wake(svc.Id, end)
	p.replanOnRoom(svc)
}

// shouldAwaitFormerNode reports whether the task of a request should begin to wait for its former node, instead of
// taking the node that was found for it, if any.
func (p *planner) shouldAwaitFormerNode(r schedule.Request, found string) bool {
	if found == "" || p.bootingFormerNode(r) == nil {
		return false
	}
	hasWaited := !p.formerWaitEnd(r).IsZero()
	return !hasWaited && p.hasJustReturned(r.Task, found)
}

// startFormerWait sets the wait of a task for its former node.
func (p *planner) startFormerWait(pl placement, r schedule.Request) {
	former := p.bootingFormerNode(r)
	// Unlike with newWait, the start of an earlier wait isn't kept, because formerWaitEnd counts from Since.
	wait := &api.Wait{ReasonPhrase: phrase.AwaitsFormerNode(former.Name), Since: timestamppb.New(p.now)}
	if pl.isStored {
		pl.change(&api.TaskChange{Id: pl.task.Id, Wait: wait})
	} else {
		pl.task.Wait = wait
	}
	p.replanForFormerNode(pl.svc, p.now.Add(formerNodeTimeout))
}

// hasJustReturned reports whether a node that fits t has only just become usable again.
func (p *planner) hasJustReturned(t *api.Task, node string) bool {
	if phrase.IsNoNodeFits(t.Wait.GetReasonPhrase()) {
		// No node has fit until now, so this one was out. But a node that has joined since replaces the former one.
		hasJoinedSince := p.view.Node(node).CreatedAt.AsTime().After(t.CreatedAt.AsTime())
		return !hasJoinedSince
	}
	restarted, known := p.restarted[node]
	if !known {
		if p.restarted == nil {
			p.restarted = map[string]bool{}
		}
		restarted = hasJustRestarted(p.view.TasksOn(node), p.now)
		p.restarted[node] = restarted
	}
	return restarted
}

// hasJustRestarted reports whether the tasks of a node look as they do after a reboot: one that was fine has just
// failed, and none from before that is left.
func hasJustRestarted(tasks []*api.Task, now time.Time) bool {
	var firstFailure time.Time
	for _, t := range tasks {
		if t.Status.GetState() != api.TaskState_TASK_STATE_FAILED {
			continue
		}
		wasFine := t.Status.ReadySince != nil && t.Failures == 0
		if end := t.Status.StateSince.AsTime(); wasFine && now.Sub(end) < formerNodeTimeout {
			firstFailure = span.Earlier(firstFailure, end)
		}
	}
	if firstFailure.IsZero() {
		return false
	}
	hasSurvived := func(t *api.Task) bool { return state.Ready(t) && t.Status.ReadySince.AsTime().Before(firstFailure) }
	return !slices.ContainsFunc(tasks, hasSurvived)
}
