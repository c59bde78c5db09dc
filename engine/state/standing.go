package state

import "orch/engine/api"

// Standing is what a slot is to its service, and how well it serves. It is derived from the rows, and never stored.
type Standing struct {
	Role    SlotRole
	Serving ServingLevel // the highest level among the slot's tasks
}

// StandingOf returns the standing of a slot with these tasks. findNode returns a node by its id, like View.Node.
func StandingOf(slot *api.Slot, tasks []*api.Task, findNode func(id string) *api.Node) Standing {
	standing := Standing{Role: SlotRoleOf(slot)}
	for _, t := range tasks {
		if Ready(t) { // the nodes of the others needn't be read
			standing.Serving = max(standing.Serving, ServingLevelOf(t, findNode(t.NodeId)))
		}
	}
	return standing
}

// SlotRole is what a slot is to its service. It is unrelated to the roles that tasks report, such as "primary".
type SlotRole int

const (
	// SlotLeaving is a slot that was scaled away, dropped, or replaced by an adopted surge. Its tasks stop, if it has
	// any left. Its row stays, so that the ids of its tasks are never reused, unless it is named after a removed node.
	SlotLeaving SlotRole = iota
	// SlotRegular is one of the service's replicas.
	SlotRegular
	// SlotSurge runs a rollout's new version beside the replicas. It becomes regular if the rollout adopts it.
	SlotSurge
	// SlotTwin is a slot of a surge that uses the data of a regular slot (see TwinOf). It never becomes regular.
	SlotTwin
	// SlotStandingIn is a twin that was adopted. Its task serves in the place of the regular slot until that has been
	// updated, and then stops. The row keeps this role afterwards.
	SlotStandingIn
)

// SlotRoleOf returns the role of a slot. One that doesn't exist (nil) counts as SlotLeaving.
func SlotRoleOf(slot *api.Slot) SlotRole {
	if slot == nil {
		return SlotLeaving
	}
	if !slot.Removed && !belongsToSurge(slot) {
		return SlotRegular
	}
	_, isTwin := TwinOf(slot.Id)
	if slot.Removed {
		// A rollout removes a twin whether it adopts or drops it. Only an adoption sets the order.
		if isTwin && slot.Order == api.OrderStartFirst {
			return SlotStandingIn
		}
		return SlotLeaving
	}
	if isTwin {
		return SlotTwin
	}
	return SlotSurge
}

func belongsToSurge(slot *api.Slot) bool { return slot.GetGroup() != "" }

// InSurge reports whether the slot belongs to a surge that has been neither adopted nor dropped.
func (r SlotRole) InSurge() bool { return r == SlotSurge || r == SlotTwin }

// IsRemoved reports whether the slot gets no more tasks.
func (r SlotRole) IsRemoved() bool { return r == SlotLeaving || r == SlotStandingIn }

// ServingLevel says how far a task can be relied on to answer requests. The levels are in ascending order, and each
// decision names the lowest one that is enough for it.
type ServingLevel int

const (
	// NotServing is a task that isn't ready, has drained, or was scaled away.
	NotServing ServingLevel = iota
	// ServingUntilDrained is a ready task that was told to stop, and is finishing its requests.
	ServingUntilDrained
	// ServingAsLastReported is a task that is wanted and was last reported as ready, but is marked as unreachable.
	// The predicate Serving tests for this level or a higher one.
	ServingAsLastReported
	// ServingReachable is a task that is wanted and ready, and isn't marked as unreachable yet although its node isn't
	// up. That is enough for what a short silence must not interrupt, such as a rollout.
	ServingReachable
	// ServingOnUpNode is a task that is wanted, ready and reachable, on a node that is up.
	ServingOnUpNode
)

// ServingLevelOf returns the level of a task on its node. Either may be nil. The node only decides between
// ServingReachable and ServingOnUpNode.
func ServingLevelOf(t *api.Task, node *api.Node) ServingLevel {
	if !Ready(t) {
		return NotServing
	}
	if !Wanted(t) {
		// A task that was scaled away doesn't come back with its slot, even if it is still draining then.
		if t.Drained || IsScaledAway(t) {
			return NotServing
		}
		return ServingUntilDrained
	}
	if t.Unreachable {
		return ServingAsLastReported
	}
	if node.GetStatus() != api.NodeUp {
		return ServingReachable
	}
	return ServingOnUpNode
}

// IsServingReachable reports whether a task, which may be nil, has the level ServingReachable or a higher one.
func IsServingReachable(t *api.Task) bool { return ServingLevelOf(t, nil) >= ServingReachable }
