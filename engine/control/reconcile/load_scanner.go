package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/presence"
	"orch/engine/volume/place"
)

// scanner builds the scope of a plan that skips slots.
type scanner struct {
	*service
	replicas int    // how many regular slots a replicated service wants, or a global one has
	focus    *Focus // the slots to read; nil: all
	result   scope

	// These are looked up once for all slots.
	isSettled  bool // no rollout is unfinished, so all slots should have the service's version
	hasVolumes bool
	maxEnded   int
	suitable   map[string]bool // by node id
}

func (s *service) newScanner(focus *Focus, replicas int) *scanner {
	r := s.view.Rollout(s.svc.RolloutId)
	sc := &scanner{
		service:    s,
		replicas:   replicas,
		result:     scope{nextFocus: &Focus{svc: s.svc, rollout: r, size: replicas}},
		isSettled:  s.view.Settled(s.svc),
		hasVolumes: s.view.HasVolumes(s.svc.Stack),
		maxEnded:   s.historyLimit(),
		suitable:   map[string]bool{},
	}
	if focus.isValid(s.svc, r, s.followed) {
		sc.focus = focus
		sc.result.nextFocus.epoch = focus.epoch // the slots that stay unread are left out of the next focus too
	}
	return sc
}

// skip counts the task of a slot that the plan skips. Later plans read the slot again until the task is in rotation.
func (sc *scanner) skip(t *api.Task) {
	next := sc.result.nextFocus
	switch {
	case !state.Ready(t):
		sc.result.skipped.unready++
		next.Touch(t.SlotId)
	case t.Epoch > sc.followed.Applied:
		sc.result.skipped.enteringRotation++
		next.Touch(t.SlotId)
	default:
		next.epoch = max(next.epoch, t.Epoch)
	}
}

// canSkip reports whether the newest task of a regular slot is its only live one, and stays as it is. It needn't be
// ready, as the plan has nothing to do while its agent starts it. Whatever makes a plan act on a slot needs a case
// here; the tests in load_test.go compare the two.
func (sc *scanner) canSkip(slot *api.Slot, tasks []*api.Task) bool {
	t := last(tasks) // nil for an empty slot, which isn't wanted
	if !state.Wanted(t) || !matchesSlot(t, slot) {
		return false // the slot may need a new task
	}
	older := tasks[:len(tasks)-1]
	if len(older) > sc.maxEnded || slices.ContainsFunc(older, state.Live) {
		return false // an older task has to be deleted or stopped
	}
	if sc.isSettled && slot.Version != sc.svc.Version {
		return false // the slot's version has to be corrected
	}
	if state.HasTurnedUnready(t) {
		return false // it may have to be replaced
	}
	if isInTransition(t) || hasHostTrouble(t) || !sc.isSuitable(t.NodeId) {
		return false
	}
	return !sc.hasVolumes || sc.isDataAtRest(t)
}

// isInTransition reports whether a task is about to move, or waits for something.
func isInTransition(t *api.Task) bool { return state.ShouldMove(t) || t.Hold || t.Wait != nil }

// hasHostTrouble reports whether a task's node is unreachable, or can't start or observe the task.
func hasHostTrouble(t *api.Task) bool {
	return t.Unreachable || t.Status.GetHostFaultSince() != nil || t.Status.GetUnobservedSince() != nil
}

// isSuitable reports whether the service's tasks may stay on a node.
func (sc *scanner) isSuitable(node string) bool {
	suitable, known := sc.suitable[node]
	if !known {
		n := sc.view.Node(node)
		isPresent := presence.Check(sc.view, node, presence.Need{Runtime: sc.svc.Spec.Task.GetRuntime()}) == nil
		suitable = isPresent && !sc.isDrained(n) && spec.CanRun(sc.svc.Spec, n)
		sc.suitable[node] = suitable
	}
	return suitable
}

// isDataAtRest reports whether a task's volumes are usable and current, and no operation is working on them.
func (sc *scanner) isDataAtRest(t *api.Task) bool {
	if place.Blocked(sc.view, sc.svc, t) != nil || sc.isStoppingForPause() {
		return false
	}
	return !sc.view.LastOperationRow(t.SlotId).Busy() && sc.view.MismatchedVolume(t) == ""
}
