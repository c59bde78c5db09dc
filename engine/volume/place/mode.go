package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Which copy a slot gets during the release that makes a global service replicated. For example, cache ran on the nodes
// a, b and c, and now gets one replica. cache.1 continues on any of these three global copies, without asking an
// operator.

// wasGlobal reports whether the last stable version of a task's service is global.
func (t *task) wasGlobal() bool { return t.svc.StableSpec.GetMode() == api.ModeGlobal }

// isGlobalCopy reports whether the task's service has used a row as a global service, until the release in progress.
func (s *search) isGlobalCopy(row *api.Volume) bool {
	if !s.task.wasGlobal() {
		return false
	}
	node := s.view.Node(row.NodeId)
	if node == nil || !spec.Fits(s.task.svc.StableSpec, node) {
		return false // the service had already left that node
	}
	// A global service can have two slots on a node, such as web.n1 and web.n1+.
	slot := state.SlotID(s.task.svc.Id, row.NodeName)
	return listsSlot(row, slot) || listsSlot(row, state.OtherKey(slot))
}

// isUsableGlobalCopy reports whether a row is a global copy that may have data, on a node that suits the task.
func (s *search) isUsableGlobalCopy(row *api.Volume) bool {
	return s.isGlobalCopy(row) && s.meetsConstraints(row) && s.dataIn(row) >= possibleData
}

// globalCopiesToContinueOn returns the global copies among the unclaimed ones. If the slot can use none of them, it may
// also join another replica on a global copy.
func (s *search) globalCopiesToContinueOn(vol *taskVolume, unclaimed []*api.Volume) []*api.Volume {
	free := filter(unclaimed, s.isGlobalCopy)
	if slices.ContainsFunc(free, s.isUsableGlobalCopy) {
		return free
	}
	// The free ones stay, so that the task still has a copy to go to or to wait for if no other is usable either.
	return append(free, filter(vol.survey.rows, s.isUsableGlobalCopy)...)
}

// mayBeOlderThanGlobalCopies is for a service that was replicated, then global, and now becomes replicated again. Its
// slot still has its own rows from the first period, but the global tasks may have written newer data to other ones.
func (s *search) mayBeOlderThanGlobalCopies(vol *taskVolume, own []*api.Volume) bool {
	if !s.task.wasGlobal() {
		return false
	}
	if !s.taskGroups.HasOneCopy(vol.Name) {
		return false // each slot just returns to its own copy
	}
	if slices.ContainsFunc(own, s.isGlobalCopy) {
		return false // a global task has gone on with the slot's own copy, so that is up to date
	}
	// Once the slot has had a task on a node again, the choice is made, and a restart must not ask for it again.
	hasChosen := slices.ContainsFunc(s.view.TasksIn(s.task.dataSlot), isPlaced)
	return !hasChosen
}

// withNewerGlobalCopies adds the global copies to a slot's own, so that a constraint or an operator has to choose.
func (s *search) withNewerGlobalCopies(own candidates) candidates {
	newer := filter(own.volume.survey.unused, s.isUsableGlobalCopy)
	if !s.meetsConstraints(own.binding[0]) { // a slot has its data in one row
		// The constraints rule out the slot's own copy, so it would get a global one without an operator being asked.
		// It must not give up its data that way for a copy that may be empty.
		newer = filter(newer, s.hasAtLeast(confirmedData))
	}
	c := candidates{
		volume: own.volume, binding: slices.Concat(own.binding, newer), empty: own.empty, ifSeveral: askOperator,
	}
	if len(newer) > 0 {
		c.takesOver = true
		c.ifSeveral = pickIfNoneIsLeftOver
	}
	return c
}
