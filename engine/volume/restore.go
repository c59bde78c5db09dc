package volume

import (
	"slices"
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
		row := e.modify(old)
		row.Restored = true
		if row.InTrash() {
			row.Trash.Until, row.Trash.Purge = nil, false
		}
		if state.IsIncomplete(old) { // an unfinished snapshot becomes ordinary trash, which no rollback uses or purges
			row.Trash.Snapshot, row.Trash.ReasonPhrase = nil, phrase.TrashInterrupted(api.RunSnapshot)
		}
		if old.Busy() {
			row.Operation = nil
			e.keepIncoming(old)
		}
	}
	return batches(e.change())
}

// keepIncoming adds a row in the trash for the generation that a row's operation was filling, if any. The operation
// may have committed after the backup, so that copy never expires.
func (e *edit) keepIncoming(old *api.Volume) {
	op := old.Operation
	kind := volumeop.Of(op)
	hasIncoming := old.Kind == api.VolumeManaged && !kind.KeepsData && !op.Committed()
	target := e.view.Node(op.Target)
	if !hasIncoming || target == nil {
		return
	}
	trash := state.NewTrash(phrase.TrashInterrupted(kind.Noun), "", e.now)
	trash.Until = nil
	trash.Operation = op.Id
	e.add(&api.Volume{
		Id:         old.Id,
		Kind:       old.Kind,
		Runtime:    old.Runtime,
		Generation: op.Generation,
		Slots:      slices.Clone(old.Slots),
		OnRemove:   old.OnRemove,
		Trash:      trash,
	}, target)
}
