package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// candidates are the copies of one volume that a task could get.
//
// For example, db.1 and db.2 have copies on the nodes a and b. A new db.3 has no candidates, as other replicas claim
// both copies, so it starts empty. If the service is renamed to pg, pg.2 is bound to the copy of db.2.
type candidates struct {
	volume  *taskVolume
	binding []*api.Volume // they have data, or are about to; if there are any, the task must run on one of them
	empty   []*api.Volume // they have no data, so the task prefers their nodes, but may go elsewhere

	// takesOver says that the slot would become the new owner of a binding row, as pg.2 does. It is false if the slot
	// keeps its own row, or joins slots that go on using theirs.
	takesOver bool
	ifSeveral pickRule
}

// pickRule says what happens if a task could run on several binding rows, whose data may differ.
type pickRule int

const (
	askOperator          pickRule = iota // the task waits, as there should only be one such copy
	pickIfNoneIsLeftOver                 // it takes one if other slots are going to take the rest, or else waits
	pickAny                              // it takes one, whatever becomes of the rest
)

// findCandidates returns the rows that the task could get for a volume. It stops at the first of these that has a
// binding row: the slot's own rows, for a surge the rows that other slots use, and the rows that nobody claims.
func (s *search) findCandidates(vol *taskVolume) candidates {
	c := candidates{volume: vol, ifSeveral: askOperator}
	if s.taskGroups.MayStaySpread(vol.Name) {
		c.ifSeveral = pickAny
	}
	s.addCandidates(&c, vol.survey.bySlot[s.task.dataSlot])
	if len(c.binding) > 0 {
		if s.mayBeOlderThanGlobalCopies(vol, c.binding) {
			return s.withNewerGlobalCopies(c)
		}
		return c
	}
	// A surge may take the place of the regular slots, so it runs on the data that is in use: preferably by its own
	// service, otherwise by any.
	if s.task.surge != "" {
		s.addCandidates(&c, vol.survey.usedBy[s.task.svc.Name])
		if len(c.binding) == 0 {
			s.addCandidates(&c, vol.survey.used)
		}
		if len(c.binding) > 0 {
			return c
		}
	}
	unclaimed := s.candidatesForFirstCopy(vol)
	unclaimed.empty = append(c.empty, unclaimed.empty...) // findHome prefers the first, so the slot's own stay ahead
	return unclaimed
}

// addCandidates sorts rows into c.binding and c.empty.
func (s *search) addCandidates(c *candidates, rows []*api.Volume) {
	for _, row := range rows {
		if s.isBinding(row, c.volume.partners()) {
			c.binding = append(c.binding, row)
		} else if !slices.Contains(c.empty, row) {
			c.empty = append(c.empty, row)
		}
	}
}

// candidatesForFirstCopy returns the candidates for a slot that has no data in a volume yet.
func (s *search) candidatesForFirstCopy(vol *taskVolume) candidates {
	withData, empty := s.unclaimedCopies(vol)
	best := s.bestFirstCopies(vol, withData)
	if len(best) == 0 {
		return candidates{volume: vol, empty: empty}
	}

	wouldJoin := func(row *api.Volume) bool { return !s.wouldTakeOver(vol, row) }
	c := candidates{
		volume:    vol,
		binding:   best,
		takesOver: slices.ContainsFunc(best, func(row *api.Volume) bool { return s.wouldTakeOver(vol, row) }),
		// The task goes to the data, so an empty copy only matters if it is in use. Say that worker.1 has an empty row
		// on node a, and web.1 finds their data on b. Record then takes worker.1 along.
		empty: filter(empty, wouldJoin),
	}
	switch {
	case slices.ContainsFunc(best, s.isGlobalCopy):
		// This release makes a global service replicated, and it may continue on the copy of any node.
		c.binding = s.globalCopiesToContinueOn(vol, best)
		c.ifSeveral = pickAny
	case c.takesOver && s.areLeftByRollback(vol, best):
		// Had the global service's rollout succeeded, the slot would have used the copy on whichever node it got.
		c.ifSeveral = pickAny
	case c.takesOver:
		c.ifSeveral = pickIfNoneIsLeftOver
	case s.mayJoinAnyCopy(vol):
		c.ifSeveral = pickAny
	default:
		c.ifSeveral = askOperator
	}
	return c
}

// bestFirstCopies returns the rows that are most likely meant for the slot, given the unclaimed copies with data.
func (s *search) bestFirstCopies(vol *taskVolume, unclaimed []*api.Volume) []*api.Volume {
	if len(unclaimed) == 0 && len(vol.survey.used) == 0 {
		// There is no data under this name. A folder may have some under its previous path.
		return s.overlappingFolders(vol)
	}
	if vol.oneCopy {
		// The slot joins a copy that is in use, preferably by its own service.
		isUsedByOwnService := func(row *api.Volume) bool { return vol.survey.isUsedBy(row, s.task.svc.Name) }
		return prefer(prefer(unclaimed, vol.survey.isUsed), isUsedByOwnService)
	}
	// Each replica has its own copy. If the service was renamed, each gets the one that its number had.
	return prefer(unclaimed, func(row *api.Volume) bool { return vol.survey.isInheritedBy(row, s.task.key) })
}

// wouldTakeOver reports whether the slot would become the new owner of a row, instead of joining its users.
func (s *search) wouldTakeOver(vol *taskVolume, row *api.Volume) bool {
	if !vol.survey.isUsed(row) {
		return true
	}
	// If db.1 and db.2 shared a node by chance, pg.2 takes over from db.2 although pg.1 is already there.
	return !vol.oneCopy && vol.survey.isInheritedBy(row, s.task.key)
}

// mayJoinAnyCopy reports whether the task may join any of several copies that are all in use.
func (s *search) mayJoinAnyCopy(vol *taskVolume) bool {
	if !vol.oneCopy {
		return true // the volume is meant to have several, and all of them stay in use
	}
	if len(vol.survey.usedBy[s.task.svc.Name]) > 1 {
		return true // an older release has spread the service, whose slots keep a copy on each node
	}
	return s.taskGroups.MayStaySpread(vol.Name)
}

// areLeftByRollback reports whether all rows are the copies of a global service whose version with that mount was
// rolled back.
func (s *search) areLeftByRollback(vol *taskVolume, rows []*api.Volume) bool {
	for _, row := range rows {
		if !vol.survey.isKeptForGlobal(row) {
			return false
		}
	}
	return slices.ContainsFunc(s.taskGroups.Global(vol.Name), func(svc *api.ServiceSpec) bool {
		return s.hasLostMountToRollback(s.task.svc.Stack, svc.Name, vol.Name)
	})
}

// overlappingFolders returns the rows of folders inside or around a new one that the slot has or inherits, at most one
// for each node. If a release changes a mount from /srv/db to /srv/db/data, the files are still on the same node.
func (s *search) overlappingFolders(vol *taskVolume) (rows []*api.Volume) {
	if vol.Kind != api.VolumeFolder {
		return nil
	}
	for _, id := range s.volumeIDs(s.task.svc.Stack) {
		path := (&api.Volume{Id: id}).Name()
		if path == vol.Name || !spec.Overlap(path, vol.Name) {
			continue
		}
		other := s.survey(s.taskGroups, s.task.svc.Stack, spec.Data{Kind: api.VolumeFolder, Name: path})
		for _, row := range slices.Concat(other.bySlot[s.task.dataSlot], other.inherited[s.task.key]) {
			if s.dataIn(row) >= possibleData && rowOn(rows, row.NodeId) == nil {
				rows = append(rows, row)
			}
		}
	}
	return rows
}
