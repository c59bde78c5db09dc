package rollout

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Replacing the holder of a single role makes its program elect another one. If that happens last, it happens once,
// because all candidates have their new version by then. So the holders are looked up again before each batch.

// holds reports whether a task of a slot has a role now; "" stands for any single one.
func (s *step) holds(slot *api.Slot, role string) bool {
	return len(s.svc.Roles) > 0 && slices.ContainsFunc(s.view.TasksIn(slot.Id), func(t *api.Task) bool {
		return slices.ContainsFunc(state.Roles(t), func(held string) bool {
			declared := s.view.Version(t.ServiceId, t.Version).GetTask()
			return held == role || role == "" && spec.FindRole(declared, held).GetSingle()
		})
	})
}

// findHolders ends an op with the slots that have its role.
func (s *step) findHolders(op *api.Op) {
	for _, slot := range s.slots {
		if s.holds(slot, op.Text) {
			op.Slots = append(op.Slots, slot.Id)
		}
	}
	s.end(op, true)
}

// withoutHolders returns those of some slots that have no single role.
func (s *step) withoutHolders(slots []*api.Slot) []*api.Slot {
	return slices.DeleteFunc(slices.Clone(slots), func(slot *api.Slot) bool { return s.holds(slot, "") })
}
