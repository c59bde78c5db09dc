package rollout

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// Suppose that an operator rolls web back while node a is down, and web.1 can only run there. The rollback gives web.1
// its version, but doesn't wait for it. A slot that has merely lost its room during the rollback isn't stranded, and
// is waited for.

// isStranded reports whether a rollback skips a slot: its node is cut off, or it has no node to
// return to and finds no other. Waiting for it would keep the bad version in all other slots. t is its task of the
// target version, or nil.
func (s *step) isStranded(slot string, t *api.Task) bool {
	if !state.IsGoingBack(s.rollout) {
		return false
	}
	if t == nil {
		t = state.Latest(s.view.TasksIn(slot)) // a task of another version also shows whether the node is cut off
	}
	if t.GetNodeId() != "" {
		if t.Unreachable {
			return true
		}
		// A held task starts once its predecessor has stopped, which a node that is cut off can't report.
		return t.Hold && slices.ContainsFunc(s.view.TasksIn(slot), isCutOff)
	}
	return s.lacksOnlyANode(t) && s.isFormerNodeGone(slot)
}

// lacksOnlyANode reports whether an unplaced task of the target version just waits for a node. Any wait counts as that,
// unless it is for a dependency, or the task follows a failed attempt and so may be backing off. t may be nil.
func (s *step) lacksOnlyANode(t *api.Task) bool {
	if t.GetWait() == nil || t.Version != s.target() {
		return false
	}
	return t.Failures == 0 && !phrase.IsAboutDependency(t.Wait.ReasonPhrase)
}

// isFormerNodeGone reports whether a slot had no node when the rollback began although others had, or one that
// isn't up now.
func (s *step) isFormerNodeGone(slot string) bool {
	journal := s.rollout.Journal
	start := rollbackStart(journal)
	if start == len(journal) {
		return false // its first op isn't in the journal yet
	}
	// The rollback's first op has recorded the node of each slot that had one (see recordSlots).
	nodeOfSlot := journal[start].Places
	if len(nodeOfSlot) == 0 {
		return false // no slot had a node, so waiting keeps the bad version nowhere
	}
	return presence.Check(s.view, nodeOfSlot[slot], presence.Need{}) != nil // also if it had no node
}

// isDataOutOfReach reports whether a service has data, and all of its slots are stranded. Its rollback then waits,
// because only a start shows whether the old version takes that data.
func (s *step) isDataOutOfReach() bool {
	if !s.isStateful() {
		return false
	}
	for _, slot := range s.regularSlots() {
		if !s.isStranded(slot.Id, s.wantedTask(slot.Id, s.target())) {
			return false
		}
	}
	return true
}

func isCutOff(t *api.Task) bool { return state.Live(t) && t.Unreachable }
