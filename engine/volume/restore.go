package volume

import (
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Restored returns the commands for a state that may be older than what the nodes hold, as after a restore. They must
// be applied before any node gets its rows. What the state calls trash or unfinished may have become a volume's data
// since, so nothing of it is deleted until an admin says so, and no operation continues.
func Restored(v state.View, now time.Time) []*api.Command {
	e := newEdit(v, now)
	for _, old := range v.Volumes() {
		row := e.row(old)
		if row.Restored = true; row.InTrash() {
			row.Trash.Until, row.Trash.Purge = nil, false
		}
		if state.IsIncomplete(old) {
			row.Trash.Snapshot, row.Trash.ReasonPhrase = nil, phrase.TrashInterrupted(api.RunSnapshot)
		}
		if !old.Busy() {
			continue
		}
		op := old.Operation
		row.Operation = nil
		if target := v.Node(op.Target); target != nil && !op.Committed() && row.Kind == api.VolumeManaged &&
			!volumeop.Of(op).KeepsData {
			incoming := &api.Volume{
				Id: row.Id, Kind: row.Kind, Runtime: row.Runtime, Generation: op.Generation, Slots: row.Slots,
				OnRemove: row.OnRemove, Trash: state.NewTrash(phrase.TrashInterrupted(volumeop.Of(op).Noun), "", now),
			}
			incoming.Trash.Until, incoming.Trash.Operation = nil, op.Id
			e.add(incoming, target)
		}
	}
	return batches(e.change())
}
