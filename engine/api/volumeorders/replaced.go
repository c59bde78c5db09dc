package volumeorders

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// Replacement is a copy on this node that is no longer its volume's data. The node remembers that, as a cluster that is
// restored from an older backup doesn't.
type Replacement struct {
	ID         string    `json:"id"`
	Generation uint64    `json:"generation"`
	At         time.Time `json:"at"` // by the clock of the log
	// Move is the id of the move that was about to be committed when the node last had the copy's row.
	Move string `json:"move,omitempty"`
	// Purging is set if the copy is being deleted: it is forgotten with its row.
	Purging bool `json:"purging,omitempty"`
}

// Replacements is never modified, but replaced.
type Replacements []Replacement

// After returns the replacements once the node has had some orders.
func (old Replacements) After(r Rows) (all Replacements) {
	for _, e := range old {
		row := r.Current(e.ID)
		if e.Purging && r.Trashed(e.ID, e.Generation) == nil && (row == nil || row.Generation != e.Generation) {
			continue
		}
		if row == nil || row.Generation != e.Generation {
			e.Move = ""
		} else if e.isUndone(row) {
			continue
		}
		all = append(all, e)
	}
	for _, row := range r.All {
		e := Replacement{ID: row.Id, Generation: row.Generation}
		switch op := row.Operation; {
		case row.NodeId != r.Node:
			continue
		case row.InTrash() && !row.Exists && !row.Unowned: // there is no copy, and a new row may get its generation
			continue
		case IsManaged(row) && row.InTrash():
			e.At, e.Purging = row.Trash.At.AsTime(), row.Trash.Purge
		case row.Busy() && op.Step == api.VolumeLastPass && op.Target != r.Node && !volumeop.Of(op).KeepsData:
			e.At, e.Move = op.StepAt.AsTime(), op.Id // a folder's row leaves the node without a trace
		default:
			continue
		}
		all = append(all.without(e.ID, e.Generation), e)
	}
	return all
}

// isUndone reports whether the current row of a copy shows that it is the volume's data after all.
func (e Replacement) isUndone(row *api.Volume) bool {
	op := row.Operation
	failed := e.Move != "" && (op.GetId() == e.Move && !row.Busy() || op.GetStartedAt().AsTime().After(e.At))
	return failed || row.ChosenAt.AsTime().After(e.At)
}

func (old Replacements) without(id string, generation uint64) Replacements {
	return slices.DeleteFunc(slices.Clone(old), func(e Replacement) bool {
		return e.ID == id && e.Generation == generation
	})
}

// At returns when a copy was replaced, or the zero time. A move that is still in progress hasn't replaced it.
func (old Replacements) At(r Rows, id string, generation uint64) time.Time {
	for _, e := range old {
		if e.ID == id && e.Generation == generation &&
			(e.Move == "" || r.Current(id).GetOperation().GetId() != e.Move) {
			return e.At
		}
	}
	return time.Time{}
}
