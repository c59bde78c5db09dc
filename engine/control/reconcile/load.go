package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// A plan skips the slots in which it would change nothing, and only counts them. For example, web has 100 slots, and
// the task of web.7 has failed. The plan loads web.7 and skips 99 slots. With a Focus, it doesn't even read those.

// scope is the part of a service that one plan covers.
type scope struct {
	slots     []slotWithTasks // by id
	nodes     []*api.Node     // of a global service: those whose slots aren't skipped, by id
	skipped   skippedSlots
	nextFocus *Focus // may be nil
}

type slotWithTasks struct {
	slot  *api.Slot
	tasks []*api.Task
}

// isUnused reports whether only the row of a slot is left.
func (s slotWithTasks) isUnused() bool {
	return len(s.tasks) == 0 && state.SlotRoleOf(s.slot).IsRemoved()
}

// skippedSlots counts the regular slots that a plan leaves out. Each has one live task, which stays as it is.
type skippedSlots struct {
	count            int
	unready          int // how many of those tasks aren't ready
	enteringRotation int // how many are ready, but don't get connections from every node yet
}

// fullScope skips nothing, which is always correct.
func (s *service) fullScope() scope {
	all := scope{slots: make([]slotWithTasks, 0, s.view.CountRegular(s.svc.Id))}
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		all.slots = append(all.slots, slotWithTasks{slot, tasks})
	}
	if s.isGlobal() && !s.isShuttingDown() {
		all.nodes = s.view.Nodes()
	}
	return all
}

// smallestScope skips as many slots as it can. focus comes from the previous plan, and may be nil.
func (s *service) smallestScope(focus *Focus) scope {
	if s.isJob() || s.isShuttingDown() || s.svc.Spec.GetPlacement().GetNear() != "" {
		return s.fullScope()
	}
	if s.isGlobal() {
		return s.newScanner(focus, s.view.CountRegular(s.svc.Id)).globalScope()
	}
	return s.newScanner(focus, int(state.Replicas(s.svc))).replicatedScope()
}

// load makes a scope the plan's working set.
func (s *service) load(covered scope) {
	n := len(covered.slots)
	s.slot = make(map[string]*api.Slot, n)
	s.tasks = make(map[string][]*api.Task, n)
	s.slotIDs = slices.Grow(s.slotIDs, n)
	s.Tasks = slices.Grow(s.Tasks, n)
	for _, each := range covered.slots {
		s.slot[each.slot.Id] = each.slot
		s.tasks[each.slot.Id] = each.tasks
		s.slotIDs = append(s.slotIDs, each.slot.Id)
		s.Tasks = append(s.Tasks, each.tasks...)
	}
	s.globalNodes = covered.nodes
	s.skipped = covered.skipped
	s.Focus = covered.nextFocus
	// Once a skipped task is in rotation, the bounds may let a loaded slot proceed, although no row changes.
	s.AwaitsNodes = covered.skipped.enteringRotation > 0 && len(covered.slots) > 0
}
