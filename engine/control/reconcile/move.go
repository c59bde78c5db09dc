package reconcile

import (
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

// leaving is a stop-first task that must leave its node.
type leaving struct {
	slot *api.Slot
	task *api.Task
	why  *api.Phrase
}

// move plans the moves of tasks that must leave their nodes, as many now as the service can spare,
// or else of those that should, one at a time.
func (s *service) move(slots []*api.Slot) {
	if len(s.leaving) == 0 && !s.wished {
		return
	}
	calm := s.calm(slots)
	s.Spare = max(s.spare, 0)
	for _, l := range s.leaving {
		if s.node(l.task.NodeId).GetStatus() == api.NodeDown {
			continue // its agent can't stop it; it will be lost soon
		}
		m := Move{
			From: l.task, Task: s.next(l.slot), Why: l.why, StopFirst: true, Free: !s.serving(l.task),
			Elsewhere: s.stuck(l.task) != nil,
		}
		var held *api.Phrase
		if m.Task == nil {
			held = phrase.WouldNotStartAgain
		} else if w := s.waitFor(l.slot, m.Task); w != nil {
			held = phrase.SuccessorWaits(w.ReasonPhrase)
		}
		if held != nil {
			s.explainOnce(l.task, &api.Wait{ReasonPhrase: phrase.Because(m.Why, held), Since: stamp(s.now)})
			continue
		}
		if m.Stops = s.stopsInPlace(l.task); m.Stops {
			m.Stays = s.awaitsStop(l.task, len(slots))
			m.Together = m.Stays == nil && s.spare <= 0
		}
		m.Explained = s.explains[l.task.Id]
		s.explains[l.task.Id] = true // control sets the wait when it has looked for a node
		s.Moves = append(s.Moves, m)
	}
	if s.wished && calm && s.view.Settled(s.svc) {
		s.Spare = 1
		s.wish(slots)
	}
}

// calm reports whether each slot has one task that serves, or has ended for good.
func (s *service) calm(slots []*api.Slot) bool {
	if len(s.Changes.Create) > 0 || len(s.leaving) > 0 || s.quiet.starting > 0 {
		return false
	}
	for _, slot := range slots {
		n, serves := 0, false
		for _, t := range s.tasks[slot.Id] {
			if state.Live(t) && !state.IsLingering(t) {
				n++
				serves = serves || s.serving(t)
			}
		}
		if n > 1 || n == 1 && !serves {
			return false
		}
	}
	return true
}

// wish plans the moves of tasks that should run on another node, at most one from each node.
func (s *service) wish(slots []*api.Slot) {
	if s.svc.Spec.Mode != api.ModeReplicated {
		return
	}
	seen := map[string]bool{}
	for _, slot := range slots {
		var from *api.Task
		tried := false
		for _, t := range s.tasks[slot.Id] {
			if state.Live(t) {
				from = t
			} else if from != nil {
				tried = tried || byItself(t) && t.Attempt > from.MoveAttempt
			}
		}
		if from == nil || !state.ShouldMove(from) || tried || seen[from.NodeId] {
			continue
		}
		next := s.next(slot)
		if next == nil || s.waitFor(slot, next) != nil {
			continue
		}
		seen[from.NodeId] = true
		s.Moves = append(s.Moves, Move{
			From: from, Task: next, Why: phrase.Of(from.Move, from.MovePhrase),
			StopFirst: s.stopFirst(slot, []*api.Task{from}), Wish: true,
		})
	}
}

// successor returns the newest task that can take a slot over from one that should move, or nil. One
// without a node is left from a drain, and might only fit in the place of the task that serves.
func (s *service) successor(slot *api.Slot) *api.Task {
	if !s.wished {
		return nil
	}
	all := s.tasks[slot.Id]
	for i := len(all) - 1; i >= 0; i-- {
		if t := all[i]; state.Wanted(t) && belongs(t, slot) && t.NodeId != "" && s.misplaced(t) == nil {
			return t
		}
	}
	return nil
}

// misplaced returns why a task must leave its node, or nil.
func (s *service) misplaced(t *api.Task) *api.Phrase {
	n := s.node(t.NodeId)
	switch {
	case n == nil, s.view.MovedRow(t.SlotId).Busy(): // the operation decides where it runs
		return nil
	case s.drained(n) && s.keptBy(t) == "":
		return phrase.NodeDrained(n.Name)
	}
	if why, held := s.astray(t); held == nil && why != nil {
		return why
	}
	return s.whyNot(n)
}

// whyNot returns why a node is none for the service, whatever task it is: a constraint that it fails, or that it has no
// task of the service that a global one is near. Else it returns nil.
func (s *service) whyNot(n *api.Node) *api.Phrase {
	why, known := s.unfit[n.Id]
	if !known {
		if text := spec.Fails(s.svc.Spec, n); text != "" {
			why = phrase.NodeFails(n.Name, text)
		} else if !s.beside(n, true) {
			why = phrase.NodeLacksAnchor(n.Name, s.svc.Spec.Placement.Near)
		}
		s.unfit[n.Id] = why
	}
	return why
}

// explainOnce sets the wait of a task that has its node.
func (s *service) explainOnce(t *api.Task, w *api.Wait) {
	if s.explains[t.Id] {
		return // the first reason in a plan wins: two would replace each other for ever
	}
	s.explains[t.Id] = true
	s.explain(t, w)
}

// unexplain clears waits that no longer hold, of tasks that have their node.
func (s *service) unexplain() {
	for _, t := range s.explained {
		if !s.explains[t.Id] {
			s.change(&api.TaskChange{Id: t.Id, ClearWait: true})
		}
	}
}

// belongs reports whether a task is of its slot's version and run.
func belongs(t *api.Task, slot *api.Slot) bool { return t.Version == slot.Version && t.Run == slot.Run }

// serving reports whether a task serves on a node that isn't down. Unlike Task.unreachable, which
// is set after reschedule_after, that counts from the first moment: no other task may stop while
// this one may not answer.
func (s *service) serving(t *api.Task) bool {
	return state.Serving(t) && s.node(t.NodeId).GetStatus() != api.NodeDown && !s.isReturning(t)
}
