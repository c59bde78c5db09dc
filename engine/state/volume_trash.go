package state

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// What becomes of the rows of volumes when their stack or their node is removed. Deleting a row only makes the cluster
// forget a copy. Putting a managed volume into the trash makes its node delete the data after TrashFor.

// TrashFor is how long a volume stays in the trash.
const TrashFor = 48 * time.Hour

// NewTrash returns the trash of a row that goes there now. by is an operator's name, or empty for the engine.
func NewTrash(why *api.Phrase, by string, now time.Time) *api.VolumeTrash {
	return &api.VolumeTrash{
		At: timestamppb.New(now), Until: timestamppb.New(now.Add(TrashFor)), By: by, ReasonPhrase: why,
		// If the node of an abandoned copy reports it again, its time in the trash starts over.
		Unseen: why.GetCode() == phrase.TrashAbandoned.Code,
	}
}

// IsAbandoned reports whether a row is in the trash because its data was given up. It is false for nil.
func IsAbandoned(row *api.Volume) bool {
	return row.GetTrash().GetReasonPhrase().GetCode() == phrase.TrashAbandoned.Code
}

// KnowsRows reports whether a node's agent follows the rows of volumes and reports what it holds.
func KnowsRows(n *api.Node) bool { return AgentSet(n) >= RecordsVolumes }

// requestReport gives a row a new epoch, which makes its node look at the copy again.
func (w *writer) requestReport(row *api.Volume) { w.updateVolume(row, func(*api.Volume) {}) }

func (w *writer) trashVolume(old *api.Volume, why *api.Phrase) {
	w.updateVolume(old, func(row *api.Volume) { row.Trash = NewTrash(why, "", w.now.AsTime()) })
}

// applyRemovalPolicy deletes, trashes or keeps a row whose stack is gone. A row to which none of the cases applies
// stays, so that the stack finds its data if it returns.
func (w *writer) applyRemovalPolicy(row *api.Volume) {
	if row.InTrash() || row.Unowned {
		// The trash has its own expiry, and an unowned copy has never belonged to the stack.
		return
	}
	if row.Busy() {
		return // finishStackRemoval comes back to it when its operation ends
	}
	belongsToHost := row.Kind != api.VolumeManaged // a folder or an external volume
	switch {
	case !row.Exists: // no node has ever created it
		w.deleteVolume(row)
	case isDisposable(row):
		if n := w.Node(row.NodeId); n != nil && !KnowsRows(n) {
			w.deleteVolume(row) // an older agent has no trash, and deletes the volume by itself
		} else {
			w.trashVolume(row, phrase.TrashStackRemoved)
		}
	case belongsToHost && row.PerNode:
		w.deleteVolume(row) // a global service returns to every node anyway
	case belongsToHost && row.Empty:
		// A task may have written since the last report. The leader deletes the row if the next one says empty too.
		w.requestReport(row)
	}
}

// trashDisposableVolumes trashes the volumes with on_remove = "delete" of a stack that is deployed again before its
// removal has ended, so that the result doesn't depend on which comes first. A volume stays if its node's agent is too
// old to have a trash.
func (w *writer) trashDisposableVolumes(stack string) {
	for _, row := range w.VolumesOf(stack) {
		if row.InTrash() || row.Busy() || row.Unowned {
			continue
		}
		if isDisposable(row) && KnowsRows(w.Node(row.NodeId)) {
			w.trashVolume(row, phrase.TrashStackRemoved)
		}
	}
}

// isDisposable reports whether a volume is declared to be deleted with its stack.
func isDisposable(row *api.Volume) bool {
	return row.Kind == api.VolumeManaged && row.OnRemove == api.OnRemoveDelete
}

// deleteRowsWithoutData deletes the rows without data of a node that is about to be removed. It keeps the
// rows that a slot or an operation uses, except for the folders of global services.
func (w *writer) deleteRowsWithoutData(node string) {
	for _, row := range w.VolumesAt(node) {
		if row.NodeId == node && !row.InTrash() && !w.IsLostWithNode(row) {
			w.deleteVolume(row)
		}
	}
}
