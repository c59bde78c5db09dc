package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// quietTest tells which slots a plan may leave out, because it would change nothing in them. Whatever makes a plan act
// on a slot must also make that slot busy here; the tests in load_test.go compare the two.
type quietTest struct {
	*service

	// These are looked up once for all slots.
	isSettled  bool // no rollout is unfinished, so all slots should have the service's version
	hasVolumes bool
	maxEnded   int
	suitable   map[string]bool // by node id
}

func (s *service) newQuietTest() quietTest {
	return quietTest{
		service:    s,
		isSettled:  s.view.Settled(s.svc),
		hasVolumes: s.view.HasVolumes(s.svc.Stack),
		maxEnded:   s.historyLimit(),
		suitable:   map[string]bool{},
	}
}

// isQuiet reports whether the newest task of a regular slot is its only live one, and stays as it is. It needn't be
// ready, as the plan has nothing to do while its agent starts it.
func (q quietTest) isQuiet(slot *api.Slot, tasks []*api.Task) bool {
	t := last(tasks) // nil for an empty slot, which isn't wanted
	if !state.Wanted(t) || !matchesSlot(t, slot) {
		return false // the slot may need a new task
	}
	older := tasks[:len(tasks)-1]
	if len(older) > q.maxEnded || slices.ContainsFunc(older, state.Live) {
		return false // an older task has to be deleted or stopped
	}
	if q.isSettled && slot.Version != q.svc.Version {
		return false // the slot's version has to be corrected
	}
	if isInTransition(t) || hasHostTrouble(t) || !q.isSuitable(t.NodeId) {
		return false
	}
	return !q.hasVolumes || q.isDataAtRest(t)
}

// isInTransition reports whether a task is about to move, or waits for something.
func isInTransition(t *api.Task) bool { return state.ShouldMove(t) || t.Hold || t.Wait != nil }

// hasHostTrouble reports whether a task's node is unreachable, or can't start or observe the task.
func hasHostTrouble(t *api.Task) bool {
	return t.Unreachable || t.Status.GetHostFaultSince() != nil || t.Status.GetUnobservedSince() != nil
}

// isSuitable reports whether the service's tasks may stay on a node.
func (q quietTest) isSuitable(node string) bool {
	suitable, known := q.suitable[node]
	if !known {
		n := q.view.Node(node)
		isPresent := n != nil && n.Status != api.NodeDown
		suitable = isPresent && !q.isDrained(n) && spec.CanRun(q.svc.Spec, n)
		q.suitable[node] = suitable
	}
	return suitable
}

// isDataAtRest reports whether a task's volumes are usable and current, and no operation is working on them.
func (q quietTest) isDataAtRest(t *api.Task) bool {
	if place.Blocked(q.view, q.svc, t) != nil {
		return false
	}
	return !q.view.LastOperationRow(t.SlotId).Busy() && q.view.Mismatch(t) == ""
}
