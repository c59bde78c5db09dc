package volumeorders

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// Suppose that shop/data moves from node a to node b, and the cluster is later restored from a backup that was taken
// before the move. Its rows then call the outdated copy on a current. Only node a can know better, so it keeps a record
// of each copy that was replaced. It reports the record, and the guard blocks tasks until an operator chooses a copy.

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

func (r Replacement) isOf(id string, generation uint64) bool {
	return r.ID == id && r.Generation == generation
}

// Replacements is all that a node remembers. Its methods don't modify it.
type Replacements []Replacement

// After returns what the node has to remember once it has received new orders. It first drops the records that the
// orders make obsolete, and then adds one for each copy that they show as replaced.
func (old Replacements) After(rows Rows) Replacements {
	var next Replacements
	for _, r := range old {
		if row := rows.currentGeneration(r.ID, r.Generation); row != nil {
			// The orders call the copy current. Unless they show why, they may be from a restored cluster.
			if !r.isUndone(row) {
				next = append(next, r)
			}
			continue
		}
		if r.Purging && rows.Trashed(r.ID, r.Generation) == nil {
			continue // the purge is complete
		}
		r.Move = "" // the copy is no longer current, so any move has been committed
		next = append(next, r)
	}
	for _, row := range rows.All {
		if row.NodeId != rows.Node {
			continue // this node is only the target of its operation
		}
		if r, found := replacementIn(row); found {
			next = slices.DeleteFunc(next, func(earlier Replacement) bool { return earlier.isOf(r.ID, r.Generation) })
			next = append(next, r)
		}
	}
	return next
}

// replacementIn returns what a node has to remember if a row says that its copy was replaced, or is about to be.
func replacementIn(row *api.Volume) (r Replacement, found bool) {
	// An unowned volume is on the disk even though the cluster has never created it.
	if row.InTrash() && !row.Exists && !row.Unowned {
		return Replacement{}, false // there is no copy, and a new row may get its generation
	}
	r = Replacement{ID: row.Id, Generation: row.Generation}
	if row.InTrash() && IsManaged(row) {
		r.At = row.Trash.At.AsTime()
		r.Purging = row.Trash.Purge
		return r, true
	}
	// A move is already noted in its last step before the commit. After the commit, the row of a folder is no longer in
	// this node's orders, so there would be no second chance. If the move fails, isUndone drops the record.
	op := row.Operation
	isMovingAway := row.Busy() && op.Target != row.NodeId && !volumeop.Of(op).KeepsData // as a backup does
	if isMovingAway && op.Step == api.VolumeLastPass {
		r.At = op.StepAt.AsTime()
		r.Move = op.Id
		return r, true
	}
	return Replacement{}, false
}

// isUndone reports whether the current row of a copy shows that it is the volume's data after all.
func (r Replacement) isUndone(row *api.Volume) bool {
	if row.ChosenAt.AsTime().After(r.At) {
		return true // it was chosen again, as by an undelete
	}
	if r.Move == "" {
		return false
	}
	// The row is still on this node, so the move has failed if it has ended, or if a later operation has begun.
	hasEnded := row.Operation.GetId() == r.Move && !row.Busy()
	return hasEnded || row.Operation.GetStartedAt().AsTime().After(r.At)
}

// At returns when a copy was replaced, or the zero time. A move that is still in progress hasn't replaced it.
func (old Replacements) At(rows Rows, id string, generation uint64) time.Time {
	for _, r := range old {
		if !r.isOf(id, generation) {
			continue
		}
		// Had the move ended, After would have dropped the record or cleared r.Move.
		isStillMoving := r.Move != "" && rows.Current(id).GetOperation().GetId() == r.Move
		if !isStillMoving {
			return r.At
		}
	}
	return time.Time{}
}
