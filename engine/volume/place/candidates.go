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
	// mayPickAny says that no operator has to choose among several binding rows, as with the copies of a service that
	// was global until now.
	mayPickAny bool
}

// findCandidates returns the rows that the task could get for a volume. It stops at the first of these that has a
// binding row: the slot's own rows, for a surge the rows that other slots use, and the rows that nobody claims.
func (s *search) findCandidates(vol *taskVolume) candidates {
	c := candidates{volume: vol, mayPickAny: s.taskGroups.MayStaySpread(vol.Name)}
	consider := func(rows []*api.Volume) {
		for _, row := range rows {
			if s.isBinding(row, vol.partners()) {
				c.binding = append(c.binding, row)
			} else if !slices.Contains(c.empty, row) {
				c.empty = append(c.empty, row)
			}
		}
	}

	consider(vol.survey.bySlot[s.task.dataSlot])
	if len(c.binding) > 0 {
		if s.mayBeOlderThanGlobalCopies(vol, c.binding) {
			return s.withNewerGlobalCopies(c)
		}
		return c
	}
	// A surge may take the place of the regular slots, so it runs on the data that is in use: preferably by its own
	// service, otherwise by any.
	if s.task.surge != "" {
		consider(vol.survey.usedBy[s.task.svc.Name])
		if len(c.binding) == 0 {
			consider(vol.survey.used)
		}
		if len(c.binding) > 0 {
			return c
		}
	}
	unclaimed := s.candidatesForFirstCopy(vol)
	unclaimed.empty = append(c.empty, unclaimed.empty...)
	return unclaimed
}

// candidatesForFirstCopy returns the candidates for a slot that has no data in a volume yet.
func (s *search) candidatesForFirstCopy(vol *taskVolume) candidates {
	isInherited := func(row *api.Volume) bool { return vol.survey.isInheritedBy(row, s.task.key) }
	isUsedByOwnService := func(row *api.Volume) bool { return vol.survey.isUsedBy(row, s.task.svc.Name) }
	// An heir also takes over a copy that is in use, as when db.1 and db.2 shared a node, and pg.1 is already there.
	wouldTakeOver := func(row *api.Volume) bool { return !vol.survey.isUsed(row) || (!vol.oneCopy && isInherited(row)) }

	c := candidates{volume: vol}
	withData, empty := s.unclaimedCopies(vol)
	switch {
	case len(withData) == 0 && len(vol.survey.used) == 0:
		// There is no data under this name. A folder may have some under its previous path.
		c.binding = s.overlappingFolders(vol)
	case vol.oneCopy:
		// The slot joins a copy that is in use, preferably by its own service.
		c.binding = prefer(prefer(withData, vol.survey.isUsed), isUsedByOwnService)
	default:
		// Each replica has its own copy. If the service was renamed, each gets the one that its number had.
		c.binding = prefer(withData, isInherited)
	}
	c.takesOver = slices.ContainsFunc(c.binding, wouldTakeOver)

	switch {
	case slices.ContainsFunc(c.binding, s.isGlobalCopy): // this release makes the service replicated
		c.binding = s.globalCopiesToContinueOn(vol, c.binding)
		c.mayPickAny = true
	case c.takesOver:
		// The copies that the slot doesn't take might stay unused, so an operator has to choose. The exception is the
		// copies that a global service has left in a failed rollout. Had the rollout succeeded, the slot would have
		// used the copy on whichever node it got.
		c.mayPickAny = s.areLeftByRollback(vol, c.binding)
	default:
		c.mayPickAny = s.mayJoinAnyCopy(vol)
	}

	// Without data, any empty copy is a good place to start. With data, an empty copy only matters if it is in use. Say
	// that worker.1 has an empty row on node a, and web.1 finds their data on b. Record then takes worker.1 along.
	for _, row := range empty {
		if len(c.binding) == 0 || !wouldTakeOver(row) {
			c.empty = append(c.empty, row)
		}
	}
	return c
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
