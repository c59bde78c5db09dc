package rollout

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/presence"
)

// The rollout of a global service goes on without the nodes that are absent. The strategy doesn't see those that are
// absent at the start, and waits leave out those that go later. Their slots get the version once the rollout has
// succeeded, and package reconcile replaces their tasks when they return.
//
// A node that fails after it has got the new version is called lost. The version may be the cause.

func (s *step) isGlobal() bool { return s.svc.Spec.Mode == api.ModeGlobal }

func (s *step) absenceOf(slot *api.Slot) *presence.Absence {
	return presence.OfGlobalSlot(s.view, s.svc, slot, s.target())
}

func (s *step) isPresent(slot *api.Slot) bool { return s.absenceOf(slot) == nil }

// attendance counts the slots of a global service by what has become of their nodes.
type attendance struct {
	present int         // regular slots on nodes that are present
	working int         // slots on such nodes in which the target version serves, or has run to its end
	lost    []*api.Slot // see isLost
}

// attendance reads all slots on first use. Each slot on an absent node needs it, and there may be thousands.
func (s *step) attendance() *attendance {
	if s.attended != nil {
		return s.attended
	}
	works := func(slot *api.Slot) bool {
		return s.isPresent(slot) && (s.serves(slot, s.target()) || s.hasCompleted(slot.Id))
	}
	all := slices.Concat(s.regularSlots(), s.surgeSlots())
	s.attended = &attendance{
		present: len(filter(s.regularSlots(), s.isPresent)),
		working: len(filter(all, works)),
		lost:    filter(all, s.isLost),
	}
	return s.attended
}

// takesPart reports whether the rollout updates a slot. If all nodes are absent, all slots take part, so that the
// rollout waits for a node instead of succeeding with a version that has never run.
func (s *step) takesPart(slot *api.Slot) bool {
	return s.isPresent(slot) || s.attendance().present == 0
}

func (s *step) participants() []*api.Slot { return filter(s.regularSlots(), s.takesPart) }

// isLeftOut reports whether the rollout doesn't wait for a slot, because its node is absent.
func (s *step) isLeftOut(slot *api.Slot) bool {
	switch {
	case s.isPresent(slot) || s.serves(slot, s.target()):
		return false
	case s.rollout.Phase == api.PhaseRollback:
		return true // even if the bad version has taken all nodes down
	case s.takesPart(slot):
		return false
	case s.isLost(slot):
		// One loss passes for a coincidence if the version works elsewhere. Otherwise the node has until the wait's
		// timeout to return, or the version would take down one node after the other.
		return len(s.attendance().lost) == 1 && s.attendance().working > 0
	}
	return true
}

// AwaitedSlots returns the ids of the slots that an op of a service's open rollout doesn't leave out.
func AwaitedSlots(v state.View, svc *api.Service, op *api.Op) []string {
	s := &step{view: v, rollout: v.Rollout(svc.RolloutId), svc: svc}
	return filter(op.Slots, func(id string) bool {
		slot := v.Slot(id)
		return slot == nil || !s.isLeftOut(slot)
	})
}

// isLost reports whether a slot's node has failed after it had begun to start an update's task.
func (s *step) isLost(slot *api.Slot) bool {
	absence := s.absenceOf(slot)
	if absence == nil || !absence.IsFailure() {
		return false
	}
	if state.IsGoingBack(s.rollout) || s.serves(slot, s.target()) {
		return false
	}
	return slices.ContainsFunc(s.view.TasksIn(slot.Id), func(t *api.Task) bool {
		isUnderWay := state.Live(t) && t.Status.GetState() > api.TaskState_TASK_STATE_ASSIGNED
		wasPrepared := t.Status.GetPreparedAt() != nil || t.Status.GetStartedAt() != nil // it may have been given up
		return s.hasCreated(t) && !t.Hold && (isUnderWay || wasPrepared)
	})
}

// addLostNodes is like addCrashLoops for a version that takes its nodes down just after `monitor`. It gets the blame
// once it has lost several nodes, and at least half of those that have it.
func (s *step) addLostNodes(failed map[string]string) {
	if !s.isGlobal() {
		return
	}
	lost := s.attendance().lost
	if len(lost) < 2 || len(lost) < s.attendance().working {
		return
	}
	for _, slot := range lost {
		if failed[slot.Id] == "" && !slices.Contains(s.failedSlots(), slot.Id) {
			failed[slot.Id] = "was updated, and now " + s.absenceOf(slot).String()
		}
	}
}

// fitSurgeToPresent reduces the size of a surge by the nodes that are absent. A size that exceeds all nodes is the
// strategy's mistake, and stays as it is.
func (s *step) fitSurgeToPresent(want int, existing []*api.Slot) int {
	if !s.isGlobal() || want > len(s.regularSlots()) {
		return want
	}
	nodes := map[string]bool{}
	for _, slot := range slices.Concat(s.participants(), existing) {
		nodes[state.SlotNode(slot)] = true
	}
	return min(want, len(nodes))
}

// isSurgeLeftOut reports whether a wait is for a surge, and would leave out all of its slots. That happens to a canary
// on a node that had failed before the rollout, but wasn't marked as down yet.
func (s *step) isSurgeLeftOut(op *api.Op) bool {
	if !s.isGlobal() || op.Group == "" {
		return false
	}
	group := s.groupOf(op.Group)
	return len(group) > 0 && len(filter(group, s.isLeftOut)) == len(group)
}

// moveSurge moves the surge of a wait to nodes that are present, as the wait must not pass without having seen a task.
func (s *step) moveSurge(op *api.Op) {
	group := s.groupOf(op.Group)
	keys := s.freeKeys(len(group))
	if len(keys) == 0 {
		s.failOpenOp(op, Short(group[0].Id)+" can't start: "+s.absenceOf(group[0]).String())
		return
	}
	for _, slot := range group {
		op.Slots = filter(op.Slots, func(id string) bool { return id != slot.Id })
		s.out.Slots = append(s.out.Slots, markedRemoved(slot))
	}
	s.addSurgeSlots(op, keys)
	s.out.Update = op
}

// awaitProof returns one more wait if nodes are absent and the target version works on none of the others, or nil. When
// nodes come and go, each wait so far may have left its slots out.
func (s *step) awaitProof() *api.Op {
	if !s.isGlobal() || s.attendance().present == len(s.regularSlots()) || s.attendance().working > 0 {
		return nil
	}
	unproven := filter(s.participants(), func(slot *api.Slot) bool {
		return !s.serves(slot, s.target()) && !s.hasCompleted(slot.Id)
	})
	if len(unproven) == 0 {
		return nil
	}
	return &api.Op{Kind: api.OpWaitHealthy, Slots: ids(unproven), Duration: s.rollout.Policy.GetMonitor(), Engine: true}
}

// updateAbsentSlots gives the version of a rollout that succeeds to the slots that it has left out. They get the order
// of its last replacement, since a strategy's order may differ from the policy's.
func (s *step) updateAbsentSlots() {
	order := s.rollout.Policy.GetOrder()
	for _, op := range s.rollout.Journal {
		if op.Kind == api.OpReplace {
			order = cmp.Or(op.Order, order)
		}
	}
	for _, slot := range s.outdatedSlots() {
		s.setTarget(slot, order)
	}
}
