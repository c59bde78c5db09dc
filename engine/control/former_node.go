package control

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// After a power cut, nodes become usable one after the other, and the first one would get all replicas. So a slot waits
// briefly for its former node, but only if the node that it would get has been out as well. The tasks of a single lost
// host don't wait.

// formerNodeTimeout is how long a slot waits for its former node, and how long a node counts as just restarted.
const formerNodeTimeout = 10 * time.Second

// absentFormerNode returns the node that the slot of a request had last, if that may soon be usable again but isn't
// now. Otherwise, and for tasks that can't pile up, it returns nil.
func (p *planner) absentFormerNode(r schedule.Request) *api.Node {
	t := r.Task
	if r.Service.Spec.Mode != api.ModeReplicated || state.Replicas(r.Service) < 2 || r.Pin != "" || t.Hold ||
		t.Attempt == 1 {
		return nil
	}
	for _, prev := range slices.Backward(p.view.TasksIn(t.SlotId)) {
		if prev.NodeId == "" {
			continue
		}
		if n := p.view.Node(prev.NodeId); n.GetAvailability() == api.NodeActive && schedule.IsOut(n, r) {
			return n
		}
		break
	}
	return nil
}

// formerWaitEnd returns when the wait of a task for its former node n ends, if it has such a wait. That is no Deadline
// of the wait, as passing one counts as a failure.
func formerWaitEnd(t *api.Task, n *api.Node) (end time.Time, waits bool) {
	if n == nil || t.Wait == nil || !phrase.Same(phrase.ReasonOf(t.Wait), phrase.AwaitsFormerNode(n.Name)) {
		return time.Time{}, false
	}
	return t.Wait.Since.AsTime().Add(formerNodeTimeout), true
}

// awaitsFormerNode reports whether the task of a request goes on waiting for its former node.
func (p *planner) awaitsFormerNode(r schedule.Request) bool {
	if r.Task.Wait == nil {
		return false
	}
	end, waits := formerWaitEnd(r.Task, p.absentFormerNode(r))
	if waits = waits && p.now.Before(end); waits {
		p.wake(r.Service.Id, end)
		p.homeless(r.Service)
	}
	return waits
}

// startsFormerWait starts the wait for the former node, if the task of a request should have one instead of the node
// that was found for it, and reports whether it did.
func (p *planner) startsFormerWait(pl planned, r schedule.Request, found string) bool {
	t, former := r.Task, p.absentFormerNode(r)
	if _, hasWaited := formerWaitEnd(t, former); former == nil || hasWaited || !p.wasOutToo(t, found) {
		return false
	}
	wait := &api.Wait{ReasonPhrase: phrase.AwaitsFormerNode(former.Name), Since: timestamppb.New(p.now)}
	if p.view.Task(t.Id) == nil {
		t.Wait = wait
	} else {
		pl.plan.Changes.Change = append(pl.plan.Changes.Change, &api.TaskChange{Id: t.Id, Wait: wait})
	}
	p.wake(pl.svc.Id, p.now.Add(formerNodeTimeout))
	p.homeless(pl.svc)
	return true
}

// wasOutToo reports whether a node that fits t has only just become usable again.
func (p *planner) wasOutToo(t *api.Task, node string) bool {
	if phrase.IsNoNodeFits(t.Wait.GetReasonPhrase()) {
		return !p.view.Node(node).CreatedAt.AsTime().After(t.CreatedAt.AsTime()) // otherwise it replaces the former one
	}
	is, known := p.restarted[node]
	if !known {
		if p.restarted == nil {
			p.restarted = map[string]bool{}
		}
		is = hasJustRestarted(p.view.TasksOn(node), p.now)
		p.restarted[node] = is
	}
	return is
}

// hasJustRestarted reports whether the tasks of a node look as they do after a reboot: one that was fine has just
// failed, and none from before that is left.
func hasJustRestarted(tasks []*api.Task, now time.Time) bool {
	var failed time.Time
	for _, t := range tasks {
		end := t.Status.GetStateSince().AsTime()
		if t.Status.GetState() == api.TaskState_TASK_STATE_FAILED && t.Status.ReadySince != nil && t.Failures == 0 &&
			now.Sub(end) < formerNodeTimeout && (failed.IsZero() || end.Before(failed)) {
			failed = end
		}
	}
	return !failed.IsZero() && !slices.ContainsFunc(tasks, func(t *api.Task) bool {
		return state.Ready(t) && t.Status.ReadySince.AsTime().Before(failed)
	})
}
