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
			e.Routine = !mayHaveRaisedAlarm(n)
		case "node.runtime_down":
			e.Routine = isStartRoutine(n, n.LastRuntimeOutage)
		case "node.runtime_up":
			e.Routine = wasStartRoutine(n.LastRuntimeOutage)
		}
	}
	return events
}

// isStartRoutine reports whether default webhooks are spared the start of an outage that begins now.
func isStartRoutine(n *api.Node, outage *api.Outage) bool {
	return drain.IsPlannedStop(n, outage) || outage.GetRepeated()
}

// wasStartRoutine reports whether default webhooks are known to have been spared the start of an earlier outage.
func wasStartRoutine(outage *api.Outage) bool {
	if outage == nil {
		return false // outages aren't recorded until all engines are upgraded
	}
	return outage.Planned || outage.Repeated
}

// mayHaveRaisedAlarm reports whether default webhooks may have heard that a node was down, in its last outage.
func mayHaveRaisedAlarm(n *api.Node) bool {
	if !wasStartRoutine(n.LastOutage) {
		return true
	}
	// They were spared node.down, but an engine can also cause quorum.at_risk (see QuorumAtRisk). That is sent even for
	// a repeated outage, and for a planned one whose drain ends while the engine is still down.
	return n.Role == api.RoleEngine && !drain.IsPlannedStop(n, n.LastOutage)
}

// removalEvent returns the event of a node's removal. Default webhooks only get it as the end of an alarm.
func removalEvent(n *api.Node) *api.Event {
	isUnusable := func(r *api.RuntimeFacts) bool { return r.Error != "" }
	// A host that has joined without Docker has an unusable runtime, too, but no outage.
	hasLostRuntime := n.LastRuntimeOutage != nil && slices.ContainsFunc(n.Facts.GetRuntimes(), isUnusable)
	endsRuntimeAlarm := hasLostRuntime && !wasStartRoutine(n.LastRuntimeOutage)
	endsNodeAlarm := n.Status == api.NodeDown && mayHaveRaisedAlarm(n)
	return &api.Event{
		Scope: api.ScopeNode, Type: "node.removed", Node: n.Name, Routine: !endsNodeAlarm && !endsRuntimeAlarm,
	}
}
