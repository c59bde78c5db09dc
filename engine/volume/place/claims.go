package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A slot without a copy only starts empty if someone else has a claim to each copy that may have data. Otherwise its
// task goes to that copy or waits. Copies are unclaimed by default, so a case that nobody has thought of is safe.
//
// For example, db.1 has a copy on node a. A new db.2 starts empty, because another replica claims that copy. If db is
// renamed to pg, nobody claims it any more, so pg.1 has to use it.

// claims is what is known about a copy, as seen from a slot that has no copy yet.
type claims struct {
	ofGlobal       bool // only services that are global have had it, and one still mounts the volume
	oneCopy        bool // all slots that mount the volume share one copy
	ofReplica      bool // another replica of the slot's service has it, or is about to
	perNode        bool // each node has its own copy of the volume
	ofOtherService bool // a slot of another service has it
	cannotRunThere bool // several services mount the volume, and the slot can't run on the copy's node
	followsAnchor  bool // the slot runs near a service that mounts the volume too
}

// isClaimed has all reasons for which a slot may start empty although a copy has data.
func (c claims) isClaimed() bool {
	if c.ofGlobal {
		return true // such a service has a copy on every node, and none of them is this slot's data
	}
	if c.oneCopy {
		return false // whoever else has the copy, the slot has to join them
	}
	if c.followsAnchor {
		return true // its anchor has to account for the copies, and the slot gets whichever that has
	}
	// For example, with copies = "per_node", web may start empty on node b while worker has the copy on a.
	isLeftToItsNode := c.perNode && (c.ofOtherService || c.cannotRunThere)
	return c.ofReplica || isLeftToItsNode
}

// unclaimedCopies returns the copies of a volume that are neither the slot's own nor claimed by others. withData has
// those that may have data, or are about to get some.
func (s *search) unclaimedCopies(vol *taskVolume) (withData, empty []*api.Volume) {
	// This shortcut keeps a service with many replicas from taking quadratic time.
	replicasHaveAll := len(vol.survey.usedBy[s.task.svc.Name]) == len(vol.survey.rows)
	if replicasHaveAll && !vol.oneCopy && len(vol.survey.inherited[s.task.key]) == 0 {
		return nil, nil
	}
	for _, row := range vol.survey.rows {
		if listsSlot(row, s.task.dataSlot) || s.deleted[row.Key()] || s.claimsOn(vol, row).isClaimed() {
			continue
		}
		if s.dataIn(row) >= possibleData || s.isAboutToBeFilled(vol, row) {
			withData = append(withData, row)
		} else {
			empty = append(empty, row)
		}
	}
	return withData, empty
}

// isAboutToBeFilled reports whether another task is going to start on a row that has no data yet.
func (s *search) isAboutToBeFilled(vol *taskVolume, row *api.Volume) bool {
	if s.givenRows[row.Key()] {
		return true // Record has given it to an earlier task of this pass
	}
	// A replica uses its row even before it has a task. Other slots, such as global ones, only count with a task.
	hasTask := func(slot string) bool { return s.hasWantedTaskOn(row, slot) }
	isInUse := vol.survey.isUsed(row) || slices.ContainsFunc(row.Slots, hasTask)
	return isInUse && s.isBinding(row, allListedSlots)
}

// claimsOn collects what is known about a row, as seen from the task's slot.
func (s *search) claimsOn(vol *taskVolume, row *api.Volume) claims {
	groups := s.taskGroups
	service := s.task.svc.Name
	keepsVolume := func(svc *api.ServiceSpec) bool { return s.keepsMounting(svc, vol.Name) }
	c := claims{
		ofGlobal:       vol.survey.isKeptForGlobal(row) && slices.ContainsFunc(groups.Global(vol.Name), keepsVolume),
		oneCopy:        vol.oneCopy,
		perNode:        groups.IsPerNode(vol.Name),
		cannotRunThere: groups.belongsToNodes(vol.Name) && !s.meetsConstraints(row),
		followsAnchor:  groups.followsAnchor(groups.Service(service), vol.Name),
	}
	if vol.survey.isInheritedBy(row, s.task.key) {
		return c // other slots can't keep a copy from its heir, which joins whoever shared it before
	}
	c.ofReplica = s.isForOtherReplica(vol, row)
	c.ofOtherService = slices.ContainsFunc(groups.servicesUsing[vol.Name], func(svc *api.ServiceSpec) bool {
		return svc.Name != service && vol.survey.isUsedBy(row, svc.Name) && keepsVolume(svc)
	})
	return c
}

// keepsMounting reports whether a service that mounts a volume in the task's release goes on doing so, in the same
// mode. That release may be old, and no copy must be left to a service that has been removed or changed since.
func (s *search) keepsMounting(svc *api.ServiceSpec, volume string) bool {
	stack := s.task.svc.Stack
	current := s.view.Service(spec.ServiceID(stack, svc.Name))
	if current == nil || current.Removed || current.Spec.Mode != svc.Mode {
		return false
	}
	if s.hasLostMountToRollback(stack, svc.Name, volume) {
		return false
	}
	// A release in progress may not have reached the service yet.
	return s.targetGroups.Service(svc.Name).GetMode() == svc.Mode && s.targetGroups.isMountedBy(volume, svc.Name)
}

// hasLostMountToRollback reports whether a service was rolled back to a version without a volume. Its playbook still
// has the mount, but nothing uses what the failed version has written.
func (l *Ledger) hasLostMountToRollback(stack, service, volume string) bool {
	svc := l.view.Service(spec.ServiceID(stack, service))
	rollout := l.view.Rollout(svc.GetRolloutId())
	if rollout.GetPhase() != api.PhaseRollback {
		return false
	}
	if l.view.Underway(stack).GetNumber() > rollout.Release {
		return false // a newer release is about to try again
	}
	running := l.groupsOf(l.view.StackOf(svc, svc.Version))
	return !running.isMountedBy(volume, service)
}

// isForOtherReplica reports whether another replica of the task's service has a row, or is going to get it.
func (s *search) isForOtherReplica(vol *taskVolume, row *api.Volume) bool {
	if vol.survey.isUsedBy(row, s.task.svc.Name) || s.isReserved(row) {
		return true
	}
	for _, listed := range row.Slots {
		if s.keepsRowForOtherReplica(vol, row, listed) {
			return true
		}
	}
	return s.isReplicaTiedTo(vol, row.NodeId)
}

// keepsRowForOtherReplica reports whether a slot that a row lists keeps that row for the replica with its number.
// After db is renamed to pg, the row that lists db.2 is for pg.2, so pg.1 has to leave it alone.
func (s *search) keepsRowForOtherReplica(vol *taskVolume, row *api.Volume, listed string) bool {
	svc := s.task.svc
	listedService, key := splitSlot(listed)
	replica := state.SlotID(svc.Id, key)
	if !isNumbered(key) || key == s.task.key || !s.isSlotWanted(svc.Spec, replica, key) {
		return false // no other replica has that number
	}
	if listedService == svc.Name && s.hasWantedTaskOn(row, listed) {
		return true // the replica runs on it, at a version whose mounts the survey doesn't know
	}
	if s.task.surge != "" {
		return false // the surge may be about to take the replica's place, under another number
	}
	return len(vol.survey.bySlot[replica]) == 0 // a replica that has a copy inherits no other
}

// isReplicaTiedTo reports whether another replica of the task's service has its copy of another volume than vol on a
// node. That replica can only run there, so it also gets the node's copy of vol.
func (s *search) isReplicaTiedTo(vol *taskVolume, node string) bool {
	for _, other := range s.volumes {
		if other == vol || other.oneCopy {
			continue
		}
		row := rowOn(other.survey.usedBy[s.task.svc.Name], node)
		if row != nil && !listsSlot(row, s.task.dataSlot) {
			return true
		}
	}
	return false
}
