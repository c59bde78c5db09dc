package event

import (
	"slices"

	"orch/engine/api"
	"orch/engine/volume/drain"
)

// Default webhooks don't get the events of a node's outage that is planned, or that repeats a recent one. If such an
// outage lasts or keeps coming back, it becomes a problem, which has its own events.
//
// A default webhook is one that names no types of events, and it skips those that are marked as Routine. An outage is
// planned if an operator had drained the node for it. The end of an outage must be sent whenever its start was. So the
// end goes by what the node's row recorded at the start (api.Outage), even if the drain has ended since.

// markRoutineOutages marks the events that begin or end such an outage of a node. It returns all events.
func markRoutineOutages(events []*api.Event, n *api.Node) []*api.Event {
	for _, e := range events {
		switch e.Type {
		case "node.down":
			e.Routine = isStartRoutine(n, n.LastOutage)
		case "node.up":
			e.Routine = !hasCausedNodeAlarm(n)
		case "node.runtime_down":
			e.Routine = isStartRoutine(n, n.LastRuntimeOutage)
		case "node.runtime_up":
			e.Routine = !wasStartSent(n.LastRuntimeOutage)
		}
	}
	return events
}

// isStartRoutine reports whether default webhooks are spared the start of an outage, whose record may be nil.
// IsPlannedStop is outage.Planned for as long as the node stays drained. Without a record, it goes by the drain alone.
func isStartRoutine(n *api.Node, outage *api.Outage) bool {
	return drain.IsPlannedStop(n, outage) || outage.GetRepeated()
}

// wasStartSent reports whether default webhooks were told when an outage began. Without a record, they may have been.
func wasStartSent(outage *api.Outage) bool { return !outage.GetPlanned() && !outage.GetRepeated() }

// hasCausedNodeAlarm reports whether default webhooks may have got node.down or quorum.at_risk when a node last
// went down.
func hasCausedNodeAlarm(n *api.Node) bool {
	if n.Role == api.RoleEngine {
		// quorum.at_risk is sent for any outage that isn't planned, even a repeated one.
		return n.LastOutage == nil || !drain.IsPlannedStop(n, n.LastOutage)
	}
	return wasStartSent(n.LastOutage)
}

// removalEvent returns the event of a node's removal. Default webhooks only get it as the end of an alarm.
func removalEvent(n *api.Node) *api.Event {
	isUnusable := func(r *api.RuntimeFacts) bool { return r.Error != "" }
	hasLostRuntime := n.LastRuntimeOutage != nil && slices.ContainsFunc(n.Facts.GetRuntimes(), isUnusable)
	endsRuntimeAlarm := hasLostRuntime && wasStartSent(n.LastRuntimeOutage)
	endsNodeAlarm := n.Status == api.NodeDown && hasCausedNodeAlarm(n)
	return &api.Event{
		Scope: api.ScopeNode, Type: "node.removed", Node: n.Name, Routine: !endsNodeAlarm && !endsRuntimeAlarm,
	}
}
