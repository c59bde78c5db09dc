package volume

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Which copies make way when an operator chooses one. A volume may rightly have several, one for each replica or for
// each node of a global service (PerNode), so the choice must only replace the rivals, which stand for the same data.
//
// A live copy with the chosen one's node or one of its slots is always a rival. The others depend on what is chosen:
//
//	chosen copy                                 further rivals
//	a global service's                          none
//	from the trash, back to its slots or node   none
//	otherwise from the trash, or unowned        copiesThatLoseTheirSlots
//	live                                        copiesThatLoseTheirSlots, and each that wouldKeepTasksWaiting
//
// To choose a former volume may also decline the other offers.

// rivalSearch has what the steps of rivalsOf need.
type rivalSearch struct {
	view   state.View
	chosen *api.Volume
	groups *place.Groups

	// The other live copies are in one of these.
	conflicting []*api.Volume // they have the chosen copy's node or one of its slots, so they are always rivals
	elsewhere   []*api.Volume
}

// rivalsOf returns the live copies whose place a chosen one takes. A copy may be in the list twice.
func rivalsOf(v state.View, chosen *api.Volume) ([]*api.Volume, error) {
	s := rivalSearch{view: v, chosen: chosen, groups: groupsOf(v, chosen)}
	for _, other := range otherLiveCopies(v, chosen) {
		if sharesNodeOrSlot(other, chosen) {
			s.conflicting = append(s.conflicting, other)
		} else {
			s.elsewhere = append(s.elsewhere, other)
		}
	}
	if chosen.InTrash() || chosen.Unowned {
		return s.rivalsOfAddedCopy()
	}
	return s.rivalsOfLiveCopy()
}

// rivalsOfAddedCopy is for a copy that comes out of the trash, or was put on its node by hand.
func (s rivalSearch) rivalsOfAddedCopy() ([]*api.Volume, error) {
	if s.chosen.PerNode {
		return s.conflicting, nil // a choice for a global service's copy says nothing about other nodes
	}
	others := filter(s.elsewhere, func(row *api.Volume) bool { return !row.PerNode })

	// To adopt a former volume is to decline those that other nodes offer, if only one copy is needed.
	var declined []*api.Volume
	if isOffer(s.chosen) && s.groups.HasOneCopy(s.chosen.Name()) {
		declined = filter(others, func(row *api.Volume) bool { return isOffer(row) && !s.belongsToService(row) })
	}
	// A copy that returns to its own slots or its own node takes no other slots. If the move of db.1 is undone, the
	// copy of db.2 is left alone. An unowned copy that was never in the trash has no such place to return to.
	if s.chosen.InTrash() && (s.belongsToService(s.chosen) || len(s.conflicting) > 0) {
		return slices.Concat(s.conflicting, declined), nil
	}
	replaced, err := s.copiesThatLoseTheirSlots(others)
	if err != nil {
		return nil, err
	}
	return slices.Concat(s.conflicting, replaced, declined), nil
}

// isOffer reports whether a row is a former volume (`formerly`) that nobody has adopted yet.
func isOffer(row *api.Volume) bool { return row.Unowned && row.Former != "" }

// rivalsOfLiveCopy is for a copy that the cluster already has, which the operator adopts to say where the data is. For
// example, a new service finds unused copies on the nodes a and b, and waits until only one of them is left.
func (s rivalSearch) rivalsOfLiveCopy() ([]*api.Volume, error) {
	// Once a global service has become replicated, its former copies are candidates like any other.
	isKeptForGlobal := func(row *api.Volume) bool { return row.PerNode && !s.isFreeForReplicas(row) }
	if isKeptForGlobal(s.chosen) {
		return s.conflicting, nil
	}
	others := filter(s.elsewhere, func(row *api.Volume) bool { return !isKeptForGlobal(row) })
	replaced, err := s.copiesThatLoseTheirSlots(others)
	if err != nil {
		return nil, err
	}
	return slices.Concat(s.conflicting, replaced, filter(others, s.wouldKeepTasksWaiting)), nil
}

// isFreeForReplicas reports whether no slot uses a copy, and only replicated services and jobs mount its volume.
func (s rivalSearch) isFreeForReplicas(row *api.Volume) bool {
	isMounted := s.view.DeclarationOf(s.chosen) == state.Pinned // by any service that it ties to a node
	isMountedByGlobal := len(s.groups.Global(s.chosen.Name())) > 0
	return isMounted && !isMountedByGlobal && len(s.view.VolumeUsers(row)) == 0
}

// wouldKeepTasksWaiting reports whether placement would still see another copy as an alternative to the chosen one.
// It has to agree with findCandidates in package place, or tasks would still wait for a choice after it was made.
func (s rivalSearch) wouldKeepTasksWaiting(other *api.Volume) bool {
	if other.Unowned && !s.areReplicasSearching() {
		// Placement assumes that an unowned copy has data, but a slot that has its own copy never looks at it.
		return false
	}
	isCopyOfReplica := !other.PerNode && s.belongsToService(other)
	if isCopyOfReplica {
		return s.decidesBetweenReplicas(other)
	}
	return true // it was left by a global or a removed service, or found on its node, so any slot could take it
}

// decidesBetweenReplicas reports whether the choice is a decision against the copy of another replica.
func (s rivalSearch) decidesBetweenReplicas(other *api.Volume) bool {
	if len(s.chosen.Slots) == 0 {
		return false // copiesThatLoseTheirSlots decides whose place a copy without slots takes
	}
	if s.chosen.Outdated || other.Outdated {
		// An operator adopts an outdated copy to confirm its data. That is no decision against the copies of other
		// replicas, which would otherwise go to the trash if the service is scaled to zero.
		return false
	}
	// Say that db had two replicas with a copy each, and now has none that runs on either. The choice then decides
	// between the two. If a replica does run on one, each copy stays with its slot.
	return !s.isUsedByReplica(s.chosen) && !s.isUsedByReplica(other)
}

// areReplicasSearching reports whether replicas have yet to start on the chosen copy. The services that share a volume
// wait for the choice even if a global service already runs on that copy.
func (s rivalSearch) areReplicasSearching() bool {
	if s.isFreeForReplicas(s.chosen) {
		return true
	}
	return s.groups.TiesToOneNode(s.chosen.Name()) && !s.isUsedByReplica(s.chosen)
}

// copiesThatLoseTheirSlots returns the copies, among some on other nodes, whose slots go to the chosen one.
func (s rivalSearch) copiesThatLoseTheirSlots(others []*api.Volume) ([]*api.Volume, error) {
	withSlots := filter(others, s.belongsToService)
	if isForAllReplicas(s.groups, s.chosen) {
		return withSlots, nil
	}
	if s.belongsToService(s.chosen) {
		return nil, nil // it is the copy of one replica, and the other replicas keep theirs
	}
	// The chosen copy has no slot yet. If no replica is left to take it, and there is only one other copy, the
	// operator must mean to replace that.
	if len(withSlots) <= 1 && !s.hasReplicaWithoutCopy() {
		return withSlots, nil
	}
	// Otherwise it only replaces a copy that tasks can't use, preferably from an earlier node with the same name.
	unusable := filter(withSlots, func(row *api.Volume) bool { return isUnusable(s.view, row) })
	namesakes := filter(unusable, func(row *api.Volume) bool { return row.NodeName == s.chosen.NodeName })
	if len(namesakes) == 1 {
		return namesakes, nil
	}
	if len(unusable) > 1 {
		return nil, refuse(state.Invalid, "the copy on node %q could replace several of volume %q: %s; "+
			"abandon those that it doesn't replace first", s.chosen.NodeName, s.chosen.Id, listFlags(unusable))
	}
	return unusable, nil
}

// isForAllReplicas reports whether a chosen copy is meant for all slots that aren't global.
func isForAllReplicas(groups *place.Groups, chosen *api.Volume) bool {
	allShareOneCopy := groups.TiesToOneNode(chosen.Name())
	// db was global, and now has one replica. The chosen copy may still list its global slot, so it would pass for the
	// copy of another replica, and db.1 would keep the one that it has.
	passesFromGlobalToOnlySlot := chosen.PerNode && groups.HasOneCopy(chosen.Name())
	return allShareOneCopy || passesFromGlobalToOnlySlot
}

// hasReplicaWithoutCopy reports whether a declared slot mounts the volume and has no live copy of it.
func (s rivalSearch) hasReplicaWithoutCopy() bool {
	live := filter(s.view.Copies(s.chosen.Id), isLive)
	for _, user := range s.groups.Users(s.chosen.Name()) {
		slot := state.SlotID(spec.ServiceID(s.chosen.Stack(), user.Service.Name), user.Key)
		if state.IsRegular(s.view.Slot(slot)) && !isSlotListed(live, slot) {
			return true
		}
	}
	return false
}

// belongsToService reports whether a copy lists a slot of a service that still exists, even one that was scaled away.
func (s rivalSearch) belongsToService(row *api.Volume) bool {
	return len(servicesOf(s.view, row.Slots)) > 0
}

// isUsedByReplica reports whether a slot of a replicated service or a job mounts a copy now.
func (s rivalSearch) isUsedByReplica(row *api.Volume) bool {
	return !areAllGlobal(s.view, s.view.VolumeUsers(row))
}
