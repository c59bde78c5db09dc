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
//
// A record follows the node's orders:
//
//	the orders show                            the record is
//	a move off the node in its last pass       tentative
//	that this move has failed                  dropped
//	the copy in the trash, or no row for it    final
//	no row any more, after a purge             dropped
//	that the copy was chosen again             dropped
//	the copy as current, for no such reason    kept, because the cluster may have been restored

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

// isTentative reports whether the node has yet to learn if the move that would replace the copy was committed.
func (r Replacement) isTentative() bool { return r.Move != "" }

func (r Replacement) asFinal() Replacement {
	r.Move = ""
	return r
}

// Replacements is all that a node remembers. Its methods don't modify it.
type Replacements []Replacement

// After returns what the node has to remember once it has received new orders. It first drops the records that the
// orders make obsolete, and then adds one for each copy that they show as replaced.
func (old Replacements) After(rows Rows) Replacements {
	var next Replacements
	for _, r := range old {
		current := rows.currentGeneration(r.ID, r.Generation)
		if current != nil && r.isUndone(current) {
			continue
		}
		if current == nil {
			if r.Purging && rows.Trashed(r.ID, r.Generation) == nil {
				continue // the purge is complete, so there is no copy left to warn of
			}
			r = r.asFinal() // or a restored cluster, which shows the move as ended, would undo it
		}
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
	isOnDisk := row.Exists || row.Unowned // an unowned volume was found there, and never created
	if row.InTrash() && !isOnDisk {
		return Replacement{}, false // a record would block a new row that gets the same generation
	}
	r = Replacement{ID: row.Id, Generation: row.Generation}
	if row.InTrash() && IsManaged(row) { // other kinds have no generations, so new data may get the same name
		r.At = row.Trash.At.AsTime()
		r.Purging = row.Trash.Purge
		return r, true
	}
	// A move gets a tentative record in its last step before the commit. After that, a folder's row is no longer in
	// this node's orders, so there would be no second chance. If the move fails, isUndone drops the record.
	if isInLastPassOffNode(row) {
		r.At = row.Operation.StepAt.AsTime()
		r.Move = row.Operation.Id
		return r, true
	}
	return Replacement{}, false
}

// isInLastPassOffNode reports whether the next step of a row's operation commits its data to another node.
func isInLastPassOffNode(row *api.Volume) bool {
	op := row.Operation
	if !row.Busy() || op.Step != api.VolumeLastPass {
		return false
	}
	isBackup := volumeop.Of(op).KeepsData // it has a last pass too, but replaces nothing
	return op.Target != row.NodeId && !isBackup
}

// isUndone reports whether the current row of a copy shows that it is the volume's data after all.
func (r Replacement) isUndone(row *api.Volume) bool {
	if row.ChosenAt.AsTime().After(r.At) {
		return true // it was chosen again, as by an undelete
	}
	if !r.isTentative() {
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
		// After drops a tentative record when its move fails. If the row doesn't know the move at all, the cluster was
		// restored from before it, and the record counts: the move may have been committed.
		isStillMoving := r.isTentative() && rows.Current(id).GetOperation().GetId() == r.Move
		if !isStillMoving {
			return r.At
		}
	}
	return time.Time{}
}
