package rollout

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Replacing the only holder of a role makes its program elect another one. If that happens last, it happens once,
// because all candidates have their new version by then. So the holders are looked up again before each batch.
//
// For example, if db.1 is the primary, db.2 and db.3 are replaced first.

// The turns in which slots are replaced.
const (
	turnOfOthers       = iota
	turnOfSoleHolder   // no other task has one of its roles now
	turnOfSingleHolder // it has a role that is declared single
)

// turns has the turn of each slot, by id. A slot that is missing has turnOfOthers.
type turns map[string]int

// turns returns the turns by the roles that tasks hold now. It is nil for a service without roles.
func (s *step) turns() turns {
	if len(s.svc.Roles) == 0 { // the roles of all its versions
		return nil
	}
	all := turns{}
	holders := map[string][]*api.Task{} // by role
	for _, t := range s.view.TasksOf(s.svc.Id) {
		for _, role := range state.Roles(t) {
			holders[role] = append(holders[role], t)
			if spec.FindRole(s.view.Version(t.ServiceId, t.Version).GetTask(), role).GetSingle() {
				all[t.SlotId] = turnOfSingleHolder
			}
		}
	}
	for _, tasks := range holders {
		if len(tasks) == 1 {
			slot := tasks[0].SlotId
			all[slot] = max(all[slot], turnOfSoleHolder)
		}
	}
	return all
}

func (t turns) compare(a, b *api.Slot) int { return cmp.Compare(t[a.Id], t[b.Id]) }

// first returns the slots with the earliest turn, and that turn. There must be at least one slot.
func (t turns) first(slots []*api.Slot) ([]*api.Slot, int) {
	turn := t[slices.MinFunc(slots, t.compare).Id]
	return filter(slots, func(slot *api.Slot) bool { return t[slot.Id] == turn }), turn
}

// findHolders ends an op with the slots that have its role or, without one, with those to replace last, in their order.
func (s *step) findHolders(op *api.Op) {
	var found []*api.Slot
	if role := op.Text; role != "" {
		hasRole := func(t *api.Task) bool { return slices.Contains(state.Roles(t), role) }
		found = filter(s.regularSlots(), func(slot *api.Slot) bool {
			return slices.ContainsFunc(s.view.TasksIn(slot.Id), hasRole)
		})
	} else {
		turns := s.turns()
		found = filter(s.regularSlots(), func(slot *api.Slot) bool { return turns[slot.Id] != turnOfOthers })
		slices.SortStableFunc(found, turns.compare)
	}
	op.Slots = append(op.Slots, ids(found)...)
	s.markDone(op)
}
