package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A twin, such as web.2+, runs the new version beside web.2 during a surge, on the same data. The rows list both, but
// the twin only until its tasks have ended.

// takeTurnWithTwin lets only one of a slot and its twin choose a node for their data in a pass, as they could choose
// different ones. It notes the first of the two that asks, and returns a wait to the second.
func (l *Ledger) takeTurnWithTwin(h *Home) *api.Phrase {
	if h.isListedInAllRows(h.task.dataSlot) {
		return nil // the data has its node already
	}
	if first := l.firstOfTwins[h.task.dataSlot]; first != "" && first != h.task.slot {
		_, name := spec.SplitServiceID(first)
		return phrase.AwaitsAnchorNode(name) // it only says that the other slot has to get a node first
	}
	l.firstOfTwins[h.task.dataSlot] = h.task.slot
	return nil
}

// dropEndedTwins takes the twins that have ended off a row, unless an operation is working on it.
func (l *Ledger) dropEndedTwins(row *api.Volume) {
	if !row.Busy() && slices.ContainsFunc(row.Slots, l.isEndedTwin) {
		row = l.edit(row)
		row.Slots = slices.DeleteFunc(row.Slots, l.isEndedTwin)
	}
}

// isEndedTwin reports whether a slot is a twin that was removed, and whose tasks have all ended.
func (l *Ledger) isEndedTwin(id string) bool {
	if _, isTwin := state.TwinOf(id); !isTwin {
		return false
	}
	if !state.SlotRoleOf(l.view.Slot(id)).IsRemoved() {
		return false
	}
	return !slices.ContainsFunc(l.view.TasksIn(id), state.Live)
}
