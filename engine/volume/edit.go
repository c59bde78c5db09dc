package volume

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// edit collects changes of rows. Parameters named old are the view's rows, which must not be changed.
type edit struct {
	view    state.View
	now     time.Time
	touched []string               // the keys of rows, in the order of their first change
	rows    map[string]*api.Volume // by key, as they are to be; nil: deleted
	placed  map[copyOn]*api.Volume // rows that the edit brings to a node
	numbers map[string]uint64      // the last one given to a new row, by id
	reports []*api.FirstReport     // the runtimes of which a new node has sent its first report
}

type copyOn struct{ id, node string }

func newEdit(v state.View, now time.Time) *edit {
	return &edit{
		view: v, now: now, rows: map[string]*api.Volume{}, placed: map[copyOn]*api.Volume{},
		numbers: map[string]uint64{},
	}
}

func (e *edit) set(key string, row *api.Volume) {
	if !e.isTouched(key) {
		e.touched = append(e.touched, key)
	}
	e.rows[key] = row
}

// isTouched reports whether the edit has added, deleted or cloned a row.
func (e *edit) isTouched(key string) bool {
	_, ok := e.rows[key]
	return ok
}

// isDeleted reports whether the edit deletes a row.
func (e *edit) isDeleted(key string) bool { return e.isTouched(key) && e.rows[key] == nil }

// modify returns the edit's clone of a row, which may be changed. The row must not have been deleted.
func (e *edit) modify(old *api.Volume) *api.Volume {
	if !e.isTouched(old.Key()) {
		e.set(old.Key(), proto.CloneOf(old))
	}
	return e.rows[old.Key()]
}

// delete deletes a row of the view. It must not be one that this edit has added.
func (e *edit) delete(old *api.Volume) { e.set(old.Key(), nil) }

// forget deletes a row and leaves its data alone. The exception is a folder or an external volume that a move has
// brought to its node. To an agent that has missed the commit, a row that is gone looks like a failed move, and it
// would empty the folder. So that row is marked as purged, which deletes no files of such a volume, and goes once the
// node has seen it.
func (e *edit) forget(old *api.Volume) {
	n := e.view.Node(old.NodeId)
	isMovedFolder := old.Kind != api.VolumeManaged && old.Operation != nil // such data can only be moved
	// A removed node or an older agent would never see the row.
	if !isMovedFolder || n == nil || !state.KnowsRows(n) {
		e.delete(old)
		return
	}
	if !old.InTrash() {
		e.trash(old, phrase.TrashRemoved, "")
	}
	e.modify(old).Trash.Purge = true
}

// add gives a new row its number and its node.
func (e *edit) add(row *api.Volume, n *api.Node) {
	next, _ := e.view.NextCopy(row.Id)
	row.Number = max(next, e.numbers[row.Id]+1)
	e.numbers[row.Id] = row.Number
	e.set(row.Key(), row)
	e.place(row, n)
}

// place puts a row that is being changed on a node.
func (e *edit) place(row *api.Volume, n *api.Node) {
	row.NodeId, row.NodeName = n.Id, n.Name
	if !row.InTrash() {
		e.placed[copyOn{row.Id, n.Id}] = row
	}
}

// hasCopyOn reports whether a node will have a row of a volume outside the trash.
func (e *edit) hasCopyOn(id, node string) bool {
	if e.placed[copyOn{id, node}] != nil {
		return true
	}
	row := e.view.CopyOn(id, node)
	if row != nil && e.isTouched(row.Key()) {
		row = e.rows[row.Key()] // the edit may have deleted, trashed or moved it
	}
	return row != nil && !row.InTrash() && row.NodeId == node
}

// trash puts a row into the trash. A copy that orch doesn't own stays there until somebody else deletes it.
func (e *edit) trash(old *api.Volume, why *api.Phrase, by string) *api.Volume {
	row := e.modify(old)
	row.Trash = state.NewTrash(why, by, e.now)
	if row.Unowned {
		row.Trash.Until = nil
	}
	return row
}

// change returns all that differs from the view, or nil.
func (e *edit) change() *api.ChangeVolumes {
	c := &api.ChangeVolumes{Reported: e.reports}
	for _, key := range e.touched {
		old, row := e.view.Volume(key), e.rows[key]
		switch {
		case row == nil:
			c.Delete = append(c.Delete, &api.Volume{Id: old.Id, Number: old.Number, Epoch: old.Epoch})
		case !proto.Equal(old, row):
			c.Put = append(c.Put, row)
		}
	}
	if len(c.Put)+len(c.Delete)+len(c.Reported) == 0 {
		return nil
	}
	return c
}

// maxBatch is how many rows that don't have to change together go into one entry.
const maxBatch = 256

// batches returns commands for a change of rows that are independent of each other. c may be nil. Only its Put and
// Delete count.
func batches(c *api.ChangeVolumes) (all []*api.Command) {
	for rows := range slices.Chunk(c.GetDelete(), maxBatch) {
		all = append(all, Command(&api.ChangeVolumes{Delete: rows}))
	}
	for rows := range slices.Chunk(c.GetPut(), maxBatch) {
		all = append(all, Command(&api.ChangeVolumes{Put: rows}))
	}
	return all
}

// Command returns the command that makes a change of rows.
func Command(c *api.ChangeVolumes) *api.Command {
	return &api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: c}}
}
