package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Move is a task that should leave its node once another node has room for it. Until then it stays:
// a drained node, a removed label or a wish to balance is no reason to serve less.
//
// A task that may not run twice (stop-first) is stopped then, and the slot's next task starts
// elsewhere. Any other task is replaced first; if it *must* leave (its node is drained or fails a
// constraint), that is an ordinary replacement in Changes, which has its own wait. So a Move is
// either a stop-first task that must leave, or the wish of Task.move.
//
// A wish is carried out only if it still balances the nodes, one task of a service at a time and
// only while all its slots serve. An old wish does no harm, and a task for which no node is better
// stays: the wish ends with its task, or with a failed attempt to carry it out.
type Move struct {
	From      *api.Task // the task that leaves
	Task      *api.Task // the slot's next one, not in Changes
	Why       *api.Phrase
	StopFirst bool
	Wish      bool
	Free      bool        // it doesn't serve, so it doesn't count against Plan.Spare
	Elsewhere bool        // its host can't start it: only other nodes will do
	Explained bool        // the plan has set another wait of From, which stays
	Stops     bool        // its node is drained with --stop, so it also stops if no other node has room
	Stays     *api.Phrase // with Stops: why it can't do that yet
	Together  bool        // with Stops: it then needs no Plan.Spare, as it stops with others that can't leave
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
		// needs no spare task, and planWishes checks min_available for the others.
		s.Plan.Spare = 1
		s.planWishes(slots)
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
		From: t, Task: s.nextTask(e.slot), Why: e.why, StopFirst: true,
		Free: !s.isServing(t), Elsewhere: s.whyStuck(t) != nil,
	}
	if why := s.whyNoSuccessor(e.slot, move.Task); why != nil {
		s.setWaitOnce(t, s.newWait(phrase.Because(e.why, why)))
		return
	}
	// The node is drained with --stop. Only the scheduler will know whether the task has anywhere to go, so the Move
	// also says what happens if it hasn't.
	if s.stopsInPlace(t) {
		move.Stops = true
		move.Stays = s.claimStop(t, busySlots)
		// If claimStop agrees although no task can be spared, the stop is exempt from the bounds.
		move.Together = move.Stays == nil && s.spare <= 0
	}
	// Unless this plan has set the task's wait, package control does once it has looked for a node. Marking the task
	// keeps clearStaleWaits from removing that wait.
	move.Explained = s.hasNewWait[t.Id]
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

// planWishes plans the moves of tasks that should run on another node, at most one from each node.
func (s *service) planWishes(slots []*api.Slot) {
	if s.svc.Spec.Mode != api.ModeReplicated {
		return
	}
	hasMove := map[string]bool{} // by node id
	for _, slot := range slots {
		from := taskWithOpenWish(s.tasks[slot.Id])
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
			From: from, Task: next, Why: phrase.Of(from.Move, from.MovePhrase),
			StopFirst: stopFirst, Wish: true,
		})
	}
}

// taskWithOpenWish returns the newest live task of a slot if it should move, or nil.
func taskWithOpenWish(tasks []*api.Task) *api.Task {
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
