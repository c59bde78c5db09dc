package volume

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Which copies make way when an operator chooses one. A volume may rightly have several, one for each replica or for
// each node of a global service, so the choice must only replace those that stand for the same data.
//
// Those are its rivals, and choose.go gives their slots to the chosen copy. The typical cases are:
//
//   - Undoing a move. The copy in the trash on node a and the live one on b both list db.1, so b's is the rival. The
//     copy of db.2 on node c is left alone.
//   - Adopting data that was put on a node by hand. It lists no slot, so replacedAmong works out whose copy it
//     replaces.
//   - Ending a wait. A new service finds unused copies on a and b, and the operator adopts a's. This is a "choice among
//     the cluster's own" copies, and b's is rejected, so that only one candidate is left.
//
// A row is claimed if it lists a slot of a service that exists, even a slot that was scaled away. Its users
// (VolumeUsers) are only the listed slots that mount it now. PerNode is set if it only lists slots of global services.

// rivalSearch has what the steps of rivalsOf need.
type rivalSearch struct {
	view   state.View
	chosen *api.Volume
	groups *place.Groups
}

// rivalsOf returns the live copies whose place a chosen one takes. A copy may be in the list twice, but is only
// replaced once. The rules add up: each of the later ones may take further rivals from the copies that the first has
// left undecided.
func rivalsOf(v state.View, chosen *api.Volume) ([]*api.Volume, error) {
	s := rivalSearch{view: v, chosen: chosen, groups: groupsOf(v, chosen)}

	// Copies on the same node or with the same slot are always rivals. Those that belong to other nodes never are.
	var rivals, undecided []*api.Volume
	for _, c := range otherLiveCopies(v, chosen) {
		if excludeEachOther(c, chosen) {
			rivals = append(rivals, c)
		} else if !s.belongsToItsNode(c) {
			undecided = append(undecided, c)
		}
	}
	if s.belongsToItsNode(chosen) {
		return rivals, nil // a choice for a global service's copy says nothing about other nodes
	}

	// A copy that returns from the trash to its own slots or its own node takes no other slots.
	returnsToItsPlace := chosen.InTrash() && (s.isClaimed(chosen) || len(rivals) > 0)
	if !returnsToItsPlace {
		replaced, err := s.replacedAmong(filter(undecided, s.isClaimed))
		if err != nil {
			return nil, err
		}
		rivals = append(rivals, replaced...)
	}

	// To adopt a former volume is to decline those that other nodes offer, if only one copy is needed.
	if isOffer(chosen) && s.groups.HasOneCopy(chosen.Name()) {
		declined := filter(undecided, func(c *api.Volume) bool { return isOffer(c) && !s.isClaimed(c) })
		rivals = append(rivals, declined...)
	}
	if s.isChoiceAmongOwn() {
		rivals = append(rivals, filter(undecided, s.isRejected)...)
	}
	return rivals, nil
}

// isOffer reports whether a row is a former volume (`formerly`) that nobody has adopted yet.
func isOffer(row *api.Volume) bool { return row.Unowned && row.Former != "" }

// isClaimed reports whether a copy lists a slot of a service that still exists.
func (s rivalSearch) isClaimed(c *api.Volume) bool { return len(servicesOf(s.view, c.Slots)) > 0 }

// isChoiceAmongOwn reports whether the chosen copy is already live and the cluster's own. The operator then adopts it
// to say which of several copies has the data.
func (s rivalSearch) isChoiceAmongOwn() bool { return isLive(s.chosen) && !s.chosen.Unowned }

// belongsToItsNode reports whether a copy is one of those that a global service has on each node. What a global service
// has left behind doesn't count: for the service that mounts the volume now, that is a candidate like any other.
func (s rivalSearch) belongsToItsNode(c *api.Volume) bool {
	return c.PerNode && !s.isLeftForReplicas(c)
}

// isLeftForReplicas reports whether a copy has no users, in a choice among the cluster's own copies of a volume that
// only replicated services and jobs mount. For example, a global service has become replicated, and its replica waits
// for a choice between the copies on its former nodes.
func (s rivalSearch) isLeftForReplicas(c *api.Volume) bool {
	if !s.isChoiceAmongOwn() || len(s.groups.Global(s.chosen.Name())) > 0 {
		return false
	}
	// Pinned means that a service mounts the volume, and its tasks follow the rows.
	return len(s.view.VolumeUsers(c)) == 0 && s.view.DeclarationOf(s.chosen) == state.Pinned
}

// replacedAmong returns those of the claimed copies whose slots go to the chosen one.
func (s rivalSearch) replacedAmong(claimed []*api.Volume) ([]*api.Volume, error) {
	if servesAllSlots(s.groups, s.chosen) {
		return claimed, nil
	}
	if s.isClaimed(s.chosen) {
		return nil, nil // it is the copy of one replica, and the other replicas keep theirs
	}
	// The chosen copy has no slot yet. If a replica lacks a copy, it can take this one. Otherwise, if there is only
	// one other copy, the operator must mean to replace that.
	if len(claimed) <= 1 && !s.hasReplicaWithoutCopy() {
		return claimed, nil
	}
	// Otherwise it only replaces a copy that tasks can't use: it is missing, outdated or unowned, or its node isn't up.
	// The one from a node with the same name is preferred.
	unusable := filter(claimed, func(c *api.Volume) bool { return isInDoubt(s.view, c) })
	namesakes := filter(unusable, func(c *api.Volume) bool { return c.NodeName == s.chosen.NodeName })
	if len(namesakes) == 1 {
		return namesakes, nil
	}
	if len(unusable) > 1 {
		return nil, refuse(state.Invalid, "the copy on node %q could replace several of volume %q: %s; "+
			"abandon those that it doesn't replace first", s.chosen.NodeName, s.chosen.Id, listFlags(unusable))
	}
	return unusable, nil
}

// servesAllSlots reports whether a chosen copy is meant for all slots that aren't global: either they share one copy,
// or it is from a global service and the volume now has a single user. IsShared means that several services, or copies
// = "one", tie the slots to one node. HasOneCopy also holds for a single slot, but never while a global service mounts
// the volume.
func servesAllSlots(groups *place.Groups, chosen *api.Volume) bool {
	return groups.IsShared(chosen.Name()) || (chosen.PerNode && groups.HasOneCopy(chosen.Name()))
}

// hasReplicaWithoutCopy reports whether a declared slot mounts the volume and has no live copy of it.
func (s rivalSearch) hasReplicaWithoutCopy() bool {
	live := filter(s.view.Copies(s.chosen.Id), isLive)
	for _, user := range s.groups.Users(s.chosen.Name()) {
		slot := state.SlotID(spec.ServiceID(s.chosen.Stack(), user.Service.Name), user.Key)
		if state.Declared(s.view.Slot(slot)) && !isSlotListed(live, slot) {
			return true
		}
	}
	return false
}

// isRejected reports whether a choice among the cluster's own copies is a decision against another copy, which no
// replica uses. If that stayed live, tasks would keep waiting for a choice.
func (s rivalSearch) isRejected(c *api.Volume) bool {
	// Placement assumes that an unowned copy has data, so it competes with the chosen one while replicas search for a
	// copy. A slot that has its copy stays with it, and ignores the unowned one.
	if c.Unowned && !s.isChoiceAwaited() {
		return false
	}
	if !s.isClaimed(c) || c.PerNode { // here, PerNode means that a global service has left it behind
		return true
	}
	// Both copies list slots. If no replica runs on either, they are competing candidates. Otherwise c stays with its
	// slot.
	return s.isIdle(s.chosen) && s.isIdle(c)
}

// isChoiceAwaited reports whether replicas have yet to start on the chosen copy. The services that share a volume wait
// for the choice even if a global service already runs on that copy.
func (s rivalSearch) isChoiceAwaited() bool {
	if s.isLeftForReplicas(s.chosen) {
		return true
	}
	return s.groups.IsShared(s.chosen.Name()) && !s.isUsedByReplica(s.chosen)
}

// isIdle reports whether a copy that isn't outdated lists slots, but no replica uses it now. A global service may.
// An operator adopts an outdated copy to confirm its data. That is no decision against the copies of other replicas,
// which would otherwise go to the trash if the service is scaled to zero.
func (s rivalSearch) isIdle(c *api.Volume) bool {
	return len(c.Slots) > 0 && !c.Outdated && !s.isUsedByReplica(c)
}

// isUsedByReplica reports whether a slot of a replicated service or a job mounts a copy now.
func (s rivalSearch) isUsedByReplica(c *api.Volume) bool {
	return !areAllGlobal(s.view, s.view.VolumeUsers(c))
}
