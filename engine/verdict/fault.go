package verdict

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// faultOf returns what has gone wrong with a task, given all tasks of its slot. It returns the zero value if the task
// serves, has ended, or is starting or stopping as usual.
func (s service) faultOf(t *api.Task, slotTasks []*api.Task) fact {
	if !state.Live(t) {
		return fact{}
	}
	node := s.view.Node(t.NodeId)
	if status.IsKnownToServe(t, node) {
		return fact{}
	}
	if node.GetStatus() == api.NodeDown {
		return fact{onNode(api.CauseNodeDown, node.Name, s.describeLoss(t, node)), node.StatusSince}
	}
	if s.returnedNode(t) != nil {
		return fact{} // its wait and its status are both out of date
	}
	text := status.Reason(status.TaskAsShown(t, node))
	hasBeenReady := t.Status.GetReadySince() != nil
	switch obstacle := phrase.ObstacleOf(t.Wait.GetReasonPhrase()); {
	case t.Status.GetUnobservedSince() != nil:
		return fact{onNode(api.CauseNodeFaulty, node.GetName(), text), t.Status.UnobservedSince}
	case !state.Wanted(t):
		return fact{}
	case t.Status.GetHostFaultSince() != nil:
		return fact{onNode(api.CauseNodeFaulty, node.GetName(), text), t.Status.HostFaultSince}
	case t.Status.GetFolderMissingSince() != nil:
		return fact{onNode(api.CauseData, node.GetName(), text), t.Status.FolderMissingSince}
	case state.IsSlow(t):
		return s.blameFailure(fact{because(api.CauseTaskSlow, text), state.UnreadySince(t, s.now)})
	case hasBeenReady:
		return s.blameFailure(fact{because(api.CauseTaskUnready, text), state.UnreadySince(t, s.now)})
	case obstacle.Cause != "":
		return s.explainObstacle(fact{onNode(obstacle.Cause, obstacle.Node, text), t.Wait.Since}, slotTasks)
	case t.Failures > 0:
		return s.blameFailure(fact{because(api.CauseTaskFailing, status.WhyRestarting(t, slotTasks)), t.FailingSince})
	case s.isOverdue(t):
		return s.blameFailure(fact{because(api.CauseTaskUnready, text), outSince(slotTasks)})
	case t.Wait != nil: // an ordinary wait, unless it is for a service that won't come
		return s.blameWait(text, t.Wait.Since)
	}
	return fact{}
}

// returnedNode returns the node that a task's wait calls down although it is up again, or nil. The control loop only
// updates the wait in its next pass.
func (s service) returnedNode(t *api.Task) *api.Node {
	obstacle := phrase.ObstacleOf(t.Wait.GetReasonPhrase())
	if obstacle.Cause != api.CauseNodeDown || !state.Live(t) {
		return nil
	}
	if node := s.view.NodeNamed(obstacle.Node); node.GetStatus() == api.NodeUp {
		return node
	}
	return nil
}

// describeLoss returns that the node of a task is down.
func (s service) describeLoss(t *api.Task, node *api.Node) string {
	// The service must not run twice, so the task's wait explains why no other one starts.
	if t.Unreachable && t.Wait != nil && spec.AtMostOne(s.row.Spec) {
		return phrase.Reason(t.Wait)
	}
	return phrase.Text(phrase.AwaitsNode(node.Name))
}

// isOverdue reports whether a task should have passed its first health check by now.
func (s service) isOverdue(t *api.Task) bool {
	// A first start may take much longer than later ones, as when a database is created, and has no clients to lose.
	if s.isNew || s.row.Spec.Mode == api.ModeJob {
		return false
	}
	// Outside a release, a version that is known to work may be recovering its data, as after a planned reboot. Doctor
	// counts its missing task as a problem anyway.
	if t.Version == s.row.StableVersion && s.view.Underway(s.row.Stack) == nil {
		return false
	}
	return status.HasNeverPassedCheck(s.row, t, s.now)
}

// explainObstacle traces the obstacle that a task's wait reports back to a dependency or a node, if it can.
func (s service) explainObstacle(own fact, slotTasks []*api.Task) fact {
	switch own.cause.Code {
	case api.CauseDependency, api.CauseRelease:
		return cmp.Or(s.blameWait(own.cause.Text, own.since), own)
	case api.CauseNoNode, api.CauseNodePaused:
		// The slot did fit on the node of its previous task, and will again once that is back.
		if why, isOut := nodeOutage(s.formerNode(slotTasks), own.cause.Text); isOut {
			return fact{why.cause, own.since}
		}
		return own
	default:
		return own
	}
}

// formerNode returns the node of the newest task of a slot that had one, or nil.
func (s service) formerNode(slotTasks []*api.Task) *api.Node {
	id := ""
	for _, t := range slotTasks {
		id = cmp.Or(t.NodeId, id)
	}
	return s.view.Node(id)
}

// nodeOutage returns a cause with the given text if a node, which may be nil, is down or is drained with --stop.
func nodeOutage(n *api.Node, text string) (why fact, isOut bool) {
	switch {
	case n.GetStatus() == api.NodeDown:
		return fact{onNode(api.CauseNodeDown, n.Name, text), n.StatusSince}, true
	case n.GetDrainStops():
		return fact{cause: onNode(api.CauseNodeStopped, n.Name, text)}, true
	}
	return fact{}, false
}

func onNode(code, node, text string) *api.VerdictCause {
	return &api.VerdictCause{Code: code, Text: text, Node: node}
}

// awaitedTask returns the task that a change waits for in a slot, or nil. That is the latest one that hasn't ended: if
// a successor was given up, as on a node whose Docker doesn't answer, the next one depends on the task before it.
func awaitedTask(slotTasks []*api.Task) *api.Task {
	if latest := state.Latest(slotTasks); state.Live(latest) {
		return latest
	}
	hasEnded := func(t *api.Task) bool { return !state.Live(t) }
	return state.Latest(slices.DeleteFunc(slices.Clone(slotTasks), hasEnded))
}

// obstacle returns the first fault among the tasks that the service is waiting for, or the zero value. These are the
// latest tasks of its slots, also of those whose older tasks still serve. leftOut may be nil.
func (s service) obstacle(leftOut status.AbsentSlots) fact {
	for slot, tasks := range s.view.SlotTasks(s.row.Id) {
		if leftOut[slot.Id] != nil {
			continue
		}
		// Nothing waits for a slot that autoscale has added and that has never had room.
		if state.SlotRoleOf(slot).IsRemoved() || s.view.IsExcess(s.row, tasks) {
			continue
		}
		if why := s.faultOf(awaitedTask(tasks), tasks); why.cause != nil {
			return why
		}
		// The task of a global service still serves, but its node can't start the successor.
		old := status.WaitingOutdatedTask(slot, tasks)
		if absence := presence.OfGlobalSlot(s.view, s.row, slot, slot.Version); absence != nil && old != nil {
			code := phrase.ObstacleOf(absence.Why).Cause
			return fact{onNode(code, absence.Name, absence.String()), old.Wait.Since}
		}
	}
	return fact{}
}
