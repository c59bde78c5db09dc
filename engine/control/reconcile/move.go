package reconcile

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Move is a task that should leave its node, but stays until the scheduler has found another one: a drained node, a
// removed label or a better balance is no reason to serve less. There are two kinds:
//
//   - An eviction is for a task that must leave, and stops before its successor starts. A start-first task on a
//     drained node needs no Move, as it gets an ordinary successor.
//   - A rebalancing is for a task that Task.move marks. It only happens if it still improves the balance, for one task
//     of a service at a time, and while all slots serve. So an old mark does no harm.
type Move struct {
	From          *api.Task // the task that leaves
	Next          *api.Task // its successor, which isn't in Changes
	Why           *api.Phrase
	StopFirst     bool
	IsRebalancing bool

	// The rest is only set for evictions.
	ServesNobody bool // so From doesn't count against Plan.Spare
	HasHostFault bool // its host can't start it
	HasOtherWait bool // the plan has set its wait for another reason
	IfNoNode     noNodeAction
	WhyStay      *api.Phrase // why a drain with --stop can't stop it yet, or nil
}

// noNodeAction is what becomes of a task that has nowhere to go. Only a drain with --stop ends it.
type noNodeAction int

const (
	stayOnNode       noNodeAction = iota
	stopAsSpare                   // it stops if Plan.Spare allows
	stopWithStranded              // it stops with the other replicas that can't leave, whatever the bounds say
)

// AdmitMove returns why a task can't leave its node now. If it can, AdmitMove counts it against p.Spare where that
// applies, and returns nil. whyNoNode is nil if the scheduler has found a node for the successor.
func (p *Plan) AdmitMove(move *Move, whyNoNode *api.Phrase) *api.Phrase {
	switch {
	case whyNoNode != nil && move.IfNoNode == stayOnNode:
		return cmp.Or(move.WhyStay, whyNoNode)
	case whyNoNode != nil && move.IfNoNode == stopWithStranded:
		return nil
	case move.ServesNobody:
		return nil
	case p.Spare == 0:
		return phrase.LeavesLater
	}
	p.Spare--
	return nil
}

// eviction is a task that must leave its node, and stops before its successor starts.
type eviction struct {
	slot *api.Slot
	task *api.Task
	why  *api.Phrase
}

// planMoves plans the moves of tasks that must leave their nodes, as many now as the service can spare. If there are
// none, it plans the wishes, of which one is carried out at a time. It has to follow converge, which collects
// s.evictions, and all steps that stop tasks.
func (s *service) planMoves(slots []*api.Slot) {
	if len(s.evictions) == 0 && !s.hasTaskToRebalance {
		return
	}
	// s.spare is how many more serving tasks min_available lets stop. Package control spends Plan.Spare on the moves
	// for which it finds a node.
	s.Plan.Spare = max(s.spare, 0)
	for _, e := range s.evictions {
		s.planEviction(e, len(slots))
	}
	if len(s.evictions) == 0 && s.isSteady(slots) && s.view.Settled(s.svc) {
		// All slots serve and no rollout is unfinished, so one wish may go ahead. One that starts its successor first
		// needs no spare task, and planRebalancing checks min_available for the others.
		s.Plan.Spare = 1
		s.planRebalancing(slots)
	}
}

// planEviction adds the Move of a task that must leave its node, unless no successor could start anyway. busySlots is
// how many regular slots the plan has loaded.
func (s *service) planEviction(e eviction, busySlots int) {
	t := e.task
	if s.node(t.NodeId).GetStatus() == api.NodeDown {
		return // its agent can't stop it; it will be lost soon
	}
	move := Move{
		From: t, Next: s.nextTask(e.slot), Why: e.why, StopFirst: true,
		ServesNobody: !s.isServing(t), HasHostFault: s.whyStuck(t) != nil,
	}
	if why := s.whyNoSuccessor(e.slot, move.Next); why != nil {
		s.setWaitOnce(t, s.newWait(phrase.Because(e.why, why)))
		return
	}
	if s.stopsInPlace(t) {
		move.WhyStay = s.claimStop(t, busySlots)
		switch {
		case move.WhyStay != nil:
			move.IfNoNode = stayOnNode
		case s.spare > 0:
			move.IfNoNode = stopAsSpare
		default:
			move.IfNoNode = stopWithStranded
		}
	}
	// Unless this plan has set the task's wait, package control does once it has looked for a node. Marking the task
	// keeps clearStaleWaits from removing that wait.
	move.HasOtherWait = s.hasNewWait[t.Id]
	s.hasNewWait[t.Id] = true
	s.Moves = append(s.Moves, move)
}

// whyNoSuccessor returns why a slot's next task, which may be nil, couldn't be placed now; or nil.
func (s *service) whyNoSuccessor(slot *api.Slot, next *api.Task) *api.Phrase {
	if next == nil {
		return phrase.WouldNotStartAgain
	}
	if wait := s.waitFor(slot, next); wait != nil {
		return phrase.SuccessorWaits(wait.ReasonPhrase)
	}
	return nil
}

// isSteady reports whether each slot has one task that serves, or has ended for good.
func (s *service) isSteady(slots []*api.Slot) bool {
	if len(s.Changes.Create) > 0 || s.quiet.starting > 0 {
		return false
	}
	for _, slot := range slots {
		live := 0
		serves := false
		for _, t := range s.tasks[slot.Id] {
			if state.Live(t) && !state.IsLingering(t) {
				live++
				serves = serves || s.isServing(t)
			}
		}
		if live > 1 || (live == 1 && !serves) {
			return false
		}
	}
	return true
}

// planRebalancing plans the moves of tasks that should run on another node, at most one from each node.
func (s *service) planRebalancing(slots []*api.Slot) {
	if s.svc.Spec.Mode != api.ModeReplicated {
		return
	}
	hasMove := map[string]bool{} // by node id
	for _, slot := range slots {
		from := taskToRebalance(s.tasks[slot.Id])
		if from == nil || hasMove[from.NodeId] {
			continue
		}
		next := s.nextTask(slot)
		if s.whyNoSuccessor(slot, next) != nil {
			continue
		}
		stopFirst := s.isStopFirst(slot, []*api.Task{from})
		if stopFirst && !s.canSpare(from) {
			continue // the wish stays open until min_available lets the task stop
		}
		hasMove[from.NodeId] = true
		s.Moves = append(s.Moves, Move{
			From: from, Next: next, Why: phrase.Of(from.Move, from.MovePhrase),
			StopFirst: stopFirst, IsRebalancing: true,
		})
	}
}

// taskToRebalance returns the newest live task of a slot if it should move, or nil.
func taskToRebalance(tasks []*api.Task) *api.Task {
	var live *api.Task
	for _, t := range tasks {
		if state.Live(t) {
			live = t
			continue
		}
		// MoveAttempt was the slot's newest attempt when the wish was made.
		if live != nil && endedByItself(t) && t.Attempt > live.MoveAttempt {
			return nil // a successor has failed since the wish was made, which ends the wish
		}
	}
	if !state.ShouldMove(live) {
		return nil
	}
	return live
}

// newestCandidate returns the newest task of a slot that is wanted, up to date and on a suitable node, or nil. If that
// is the very task which was asked to move, nothing has replaced it yet, and it stays (see mayStay). A task without a
// node doesn't count: it is left over from a drain, and might only fit in the place of the task that serves.
func (s *service) newestCandidate(slot *api.Slot) *api.Task {
	if !s.hasTaskToRebalance {
		return nil // mayStay won't need it, which saves the search
	}
	for _, t := range slices.Backward(s.tasks[slot.Id]) {
		isCandidate := state.Wanted(t) && matchesSlot(t, slot) && t.NodeId != ""
		if isCandidate && s.whyMisplaced(t) == nil {
			return t
		}
	}
	return nil
}

// whyMisplaced returns why a task must leave its node, or nil.
func (s *service) whyMisplaced(t *api.Task) *api.Phrase {
	n := s.node(t.NodeId)
	if n == nil {
		return nil
	}
	if s.view.LastOperationRow(t.SlotId).Busy() {
		return nil // the operation on its volumes decides where it runs
	}
	// A volume takes precedence over both a drain and an anchor.
	if s.isDrained(n) && s.volumeOnNode(t) == "" {
		return phrase.NodeDrained(n.Name)
	}
	if why := s.whyApartFromAnchor(t); why != nil && s.tyingVolume(s.slot[t.SlotId], t) == nil {
		return why
	}
	return s.whyUnfit(n)
}

// whyUnfit returns why no task of the service may run on a node, or nil. The node either fails a constraint, or has no
// task of the service that a global one is near.
func (s *service) whyUnfit(n *api.Node) *api.Phrase {
	why, known := s.unfit[n.Id]
	if !known {
		if text := spec.Fails(s.svc.Spec, n); text != "" {
			why = phrase.NodeFails(n.Name, text)
		} else if s.isGlobalNear() && !s.hostsAnchor(n) {
			why = phrase.NodeLacksAnchor(n.Name, s.svc.Spec.Placement.Near)
		}
		s.unfit[n.Id] = why
	}
	return why
}
