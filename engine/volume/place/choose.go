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
	first := volumes[0]
	rows := first.binding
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

	if !first.mayPickAny && !first.takesOver {
		// For example, an older release has left web and worker on two copies, and a third service is to join them.
		return nil, s.awaitChoice(rows, phrase.VolumeSpread)
	}
	for _, c := range volumes {
		if wait := s.checkNoCopyIsLeftOver(c, rows); wait != nil {
			return nil, wait
		}
	}
	rows = prefer(rows, s.hasAtLeast(confirmedData))
	if first.mayPickAny { // otherwise each copy gets a slot, so it is no use to avoid one whose node is down
		rows = prefer(rows, s.isUsableNow)
	}
	return rows[0], nil
}

// checkNoCopyIsLeftOver returns a wait if a pick among the nodes of some rows would leave a copy of a volume unused.
//
// orch doesn't guess between different data. If a single new replica finds unused copies on the nodes a and b, it waits
// until a constraint or `orch volume adopt` decides. Two new replicas just take one copy each.
func (s *search) checkNoCopyIsLeftOver(c candidates, options []*api.Volume) *api.Phrase {
	if c.mayPickAny || !c.takesOver {
		return nil
	}
	if !c.volume.oneCopy && len(options) <= s.slotsLeftToTakeCopies(c.volume) {
		return nil
	}
	return s.awaitChoice(onSameNodes(c.binding, options), phrase.VolumeAmbiguous)
}

// onSameNodes returns the rows whose nodes also have one of the other rows.
func onSameNodes(rows, others []*api.Volume) []*api.Volume {
	return filter(rows, func(row *api.Volume) bool { return rowOn(others, row.NodeId) != nil })
}

// isUsableNow reports whether a new task could start on a row without waiting.
func (l *Ledger) isUsableNow(row *api.Volume) bool {
	return l.whyUnusable(row) == nil && l.view.Node(row.NodeId).GetAvailability() == api.NodeActive
}

// slotsLeftToTakeCopies returns how many slots may still take an unused copy. If several services have a copy on each
// node, all slots of the other services count, as those copies belong to their nodes and not to any slot.
func (s *search) slotsLeftToTakeCopies(vol *taskVolume) int {
	slots := s.taskGroups.countSlotsChoosingNodes(vol.Name)
	haveCopy := vol.survey.userCount[s.task.svc.Name]
	haveReserved := len(filter(vol.survey.unused, s.isReserved))
	return slots - haveCopy - haveReserved
}

// reservation says that a replica has chosen a row in this pass, although the row doesn't list it yet. A surge and the
// regular slots (surge is empty) never keep a row from each other, because a rollout may end with either of them.
type reservation struct{ rowKey, service, surge string }

func (s *search) reservationOf(row *api.Volume) reservation {
	return reservation{rowKey: row.Key(), service: s.task.svc.Id, surge: s.task.surge}
}

func (s *search) reserve(row *api.Volume) { s.reserved[s.reservationOf(row)] = true }

func (s *search) isReserved(row *api.Volume) bool { return s.reserved[s.reservationOf(row)] }

// reserveCopiesOn keeps the other replicas in this pass from picking the same copies, and leaving the rest unused. A
// copy needs no reservation if it is the slot's own, or the one that all replicas have to join.
func (s *search) reserveCopiesOn(node string) {
	for _, c := range s.candidates {
		if row := rowOn(c.binding, node); row != nil && (c.takesOver || c.mayPickAny) {
			s.reserve(row)
		}
	}
}
