package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Move is a task that should leave its node, but stays until the scheduler has found another one: a drained node, a
// removed label or a better balance is no reason to serve less. There are two kinds:
//
//   - An eviction is for a task that must leave, and stops before its successor starts. A start-first task on a
//     drained node needs no Move, as it gets an ordinary successor.
//   - A rebalancing is for a task with the mark Task.move. It only happens if it still improves the balance, for one
//     task of a service at a time, and while all slots serve. So an old mark does no harm.
//
// The plan only proposes a move. Package control looks for a node for Next, and then calls AdmitMove. Depending on the
// result, it either carries out the move or sets the wait of From.
type Move struct {
	From          *api.Task // the task that leaves
	Next          *api.Task // its successor, which isn't in Changes
	Why           *api.Phrase
	StopFirst     bool
	IsRebalancing bool

	// The rest is only set for evictions.
	HasHostFault bool // From's host can't start it, so Next must avoid hosts with faults
	HasOtherWait bool // From already waits for another reason, which must not be replaced

	servesNobody  bool // so From doesn't count against Plan.Spare
	ifNoNode      noNodeAction
	whyCannotStop *api.Phrase // only with awaitStop
}

// noNodeAction is what becomes of a task that has nowhere to go. Only a drain with --stop ends it.
type noNodeAction int

const (
	awaitNode        noNodeAction = iota // there is no such drain, so it stays
	awaitStop                            // the drain can't stop it yet
	stopAsSpare                          // it stops if Plan.Spare allows
	stopBeyondBounds                     // it stops although the service has no task to spare
)

// AdmitMove returns why a task can't leave its node now. If it can, AdmitMove counts it against p.Spare where that
// applies, and returns nil. That is decided after placement, so that a task with nowhere to go doesn't use up the turn
// of one that can leave. whyNoNode is nil if the scheduler has found a node for the successor.
func (p *Plan) AdmitMove(move *Move, whyNoNode *api.Phrase) *api.Phrase {
	if whyNoNode == nil {
		return p.admitWithinBounds(move)
	}
	switch move.ifNoNode {
	case awaitNode:
		return whyNoNode
	case awaitStop:
		return move.whyCannotStop
	case stopAsSpare:
		return p.admitWithinBounds(move)
	default: // stopBeyondBounds
		return nil
	}
}

func (p *Plan) admitWithinBounds(move *Move) *api.Phrase {
	if move.servesNobody {
		return nil
	}
	if p.Spare == 0 {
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

// planMoves turns the evictions that the plan has collected into moves. If there are none, it looks for tasks to
// rebalance. It runs after the plan's other stops, so that moves only get what those have left of the budget.
func (s *service) planMoves(slots []*api.Slot) {
	if len(s.evictions) > 0 {
		s.Spare = max(s.budget.stops, 0)
		for _, e := range s.evictions {
			s.planEviction(e)
		}
		return
	}
	isMarked := func(t *api.Task) bool { return state.ShouldMove(t) && state.Live(t) }
	if slices.ContainsFunc(s.Tasks, isMarked) && s.isSteady(slots) && s.view.Settled(s.svc) {
		s.Spare = 1 // one at a time; planRebalancing checks the bounds
		s.planRebalancing(slots)
	}
}

// planEviction adds the Move of a task that must leave its node, unless no successor could start anyway.
func (s *service) planEviction(e eviction) {
	t := e.task
	if s.node(t.NodeId).GetStatus() == api.NodeDown {
		return // its agent can't stop it; it will be lost soon
	}
	move := Move{
		From: t, Next: s.nextTask(e.slot), Why: e.why, StopFirst: true,
		servesNobody: !s.isServing(t), HasHostFault: s.whyStuck(t) != nil,
	}
	if why := s.whyNoSuccessor(e.slot, move.Next); why != nil {
		s.setWaitOnce(t, s.newWait(phrase.Because(e.why, why)))
		return
	}
	if s.stopsIfStranded(t) {
		move.ifNoNode, move.whyCannotStop = s.decideDrainStop(t)
	}
	// Package control sets the wait if the task has to stay. The claim keeps this plan from clearing that as stale. The
	// first plan without a claim clears it.
	move.HasOtherWait = !s.claimWait(t)
	s.Moves = append(s.Moves, move)
}

// decideDrainStop returns what a drain with --stop does to a task if the scheduler finds no other node for it.
//
// The scheduler hasn't looked yet, so admitDrainStop may note the node of a task that then moves instead. That errs on
// the safe side: it only keeps this plan from making an exception to min_available on another node.
func (s *service) decideDrainStop(t *api.Task) (action noNodeAction, whyCannotStop *api.Phrase) {
	if why := s.admitDrainStop(t); why != nil {
		return awaitStop, why
	}
	if s.budget.stops > 0 {
		return stopAsSpare, nil // other moves of this plan may use up those stops first
	}
	// With no task to spare, admitDrainStop only admits one whose stop costs nothing, as it doesn't serve, or one that
	// is exempt from min_available. For example, web.1 and web.2 share a volume on the node. web.1 has stopped as the
	// spare and can't come back, so web.2 would wait forever for Plan.Spare.
	return stopBeyondBounds, nil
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
