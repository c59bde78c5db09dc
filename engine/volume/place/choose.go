package place

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// candidatesWithData returns the candidates of the volumes that tie the task to a node. The task's other volumes can
// be created anywhere.
func (s *search) candidatesWithData() (withData []candidates) {
	for _, c := range s.candidates {
		if len(c.binding) > 0 {
			withData = append(withData, c)
		}
	}
	return withData
}

// chooseRow picks a node that has a binding row of each of some volumes, and returns the first volume's row there. It
// returns a wait instead if there is no such node, or if an operator has to choose.
func (s *search) chooseRow(volumes []candidates) (chosen *api.Volume, wait *api.Phrase) {
	rows := volumes[0].binding
	for _, other := range volumes[1:] {
		common := onSameNodes(rows, other.binding)
		if len(common) == 0 {
			return nil, s.awaitSameNode(rows[0], other.binding[0])
		}
		rows = common
	}
	rows = prefer(rows, s.meetsConstraints) // a constraint is one way for an operator to choose
	if len(rows) == 1 {
		return rows[0], nil
	}
	return s.pickAmongNodes(volumes, rows)
}

// pickAmongNodes is chooseRow for several nodes that each have all of the volumes. rows are the first volume's copies
// on those nodes, so its rule decides. The other volumes only prevent a pick that would leave their data unused.
func (s *search) pickAmongNodes(volumes []candidates, rows []*api.Volume) (chosen *api.Volume, wait *api.Phrase) {
	rule := volumes[0].ifSeveral
	if rule == askOperator {
		// For example, an older release has left web and worker on two copies, and a third service is to join them.
		return nil, s.awaitChoice(rows, phrase.VolumeSpread)
	}
	// orch doesn't guess between different data. If a single new replica finds unused copies on the nodes a and b, it
	// waits until a constraint or `orch volume adopt` decides. Two new replicas just take one copy each.
	for _, c := range volumes {
		if c.ifSeveral == pickIfNoneIsLeftOver && !s.hasSlotForEachCopy(c.volume, len(rows)) {
			return nil, s.awaitChoice(onSameNodes(c.binding, rows), phrase.VolumeAmbiguous)
		}
	}
	rows = prefer(rows, s.hasAtLeast(confirmedData))
	if rule == pickAny { // otherwise each copy gets a slot, so it is no use to avoid one whose node is down
		rows = prefer(rows, s.isUsableNow)
	}
	return rows[0], nil
}

// hasSlotForEachCopy reports whether enough slots, including the task's, are left to take several unused copies.
func (s *search) hasSlotForEachCopy(vol *taskVolume, copies int) bool {
	if vol.oneCopy {
		return false // all slots are going to join the same one
	}
	// Only the task's own service is subtracted. If other services mount the volume, its copies belong to their nodes
	// and not to any slot, so all slots of those services count.
	slots := s.taskGroups.countSlotsChoosingNodes(vol.Name)
	haveCopy := vol.survey.userCount[s.task.svc.Name]
	haveReserved := len(filter(vol.survey.unused, s.isReserved))
	return copies <= slots-haveCopy-haveReserved
}

// onSameNodes returns the rows whose nodes also have one of the other rows.
func onSameNodes(rows, others []*api.Volume) []*api.Volume {
	return filter(rows, func(row *api.Volume) bool { return rowOn(others, row.NodeId) != nil })
}

// isUsableNow reports whether a new task could start on a row without waiting.
func (l *Ledger) isUsableNow(row *api.Volume) bool {
	return l.whyUnusable(row) == nil && l.view.Node(row.NodeId).GetAvailability() == api.NodeActive
}
