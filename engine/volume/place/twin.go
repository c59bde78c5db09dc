package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A twin (see state.TwinOf) has the home of its slot. The rows list both, but the twin only until its tasks have ended.

// awaitTwin returns a wait if a slot's data has no node yet, and the other one of slot and twin chooses it in this
// pass.
func (l *Ledger) awaitTwin(h *Home) *api.Phrase {
	if !slices.ContainsFunc(h.needs, func(n *need) bool { return !lists(rowOn(n.firm, h.Node), h.slot) }) {
		return nil
	}
	if first := l.choosing[h.slot]; first != "" && first != h.user {
		_, name := spec.SplitServiceID(first)
		return phrase.AwaitsAnchorNode(name)
	}
	l.choosing[h.slot] = h.user
	return nil
}

// dropTwins takes the twins that have ended off a row.
func (l *Ledger) dropTwins(row *api.Volume) {
	hasEnded := func(id string) bool {
		_, isTwin := state.TwinOf(id)
		return isTwin && (l.view.Slot(id) == nil || l.view.Slot(id).Removed) &&
			!slices.ContainsFunc(l.view.TasksIn(id), state.Live)
	}
	if !row.Busy() && slices.ContainsFunc(row.Slots, hasEnded) {
		row = l.edit(row)
		row.Slots = slices.DeleteFunc(row.Slots, hasEnded)
	}
}
