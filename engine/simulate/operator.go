package simulate

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// operator is the name of whoever gives the commands in a world.
const operator = "ann"

// Move starts a move, as `orch volume move` does.
func (w *World) Move(m Move) error {
	started, err := operation.Move(w.State.View(), operation.MoveRequest{
		ID: w.nextOperationID(), By: operator, Volume: m.Volume,
		From: w.nodeID(m.From), To: w.nodeID(m.To), MaxStop: m.MaxStop, Force: m.Force,
	}, w.Now)
	if err != nil {
		return err
	}
	return w.changeVolumes(started.Change)
}

// Import starts an import, as `orch volume import` does. The imported data is a single Write. The
// node's name is optional, as it is for that command.
func (w *World) Import(id, node string) error {
	started, err := operation.Import(w.State.View(), operation.ImportRequest{
		ID: w.nextOperationID(), By: operator, Volume: id, Node: w.nodeID(node),
	}, w.Now)
	if err != nil {
		return err
	}
	return w.changeVolumes(started.Change)
}

// nextOperationID returns the id for an operation that starts now. That takes an entry, so no id is used twice.
func (w *World) nextOperationID() string { return fmt.Sprint("op", w.index) }

// Cancel cancels the operation that is in progress on a volume.
func (w *World) Cancel(id string) error {
	v := w.State.View()
	rows := v.Copies(id)
	i := slices.IndexFunc(rows, (*api.Volume).Busy)
	if i < 0 {
		return fmt.Errorf("volume %q has no operation in progress", id)
	}
	c, err := operation.Cancel(v, rows[i].Operation.Id, operator, w.Now)
	if err != nil {
		return err
	}
	return w.changeVolumes(c)
}

// VolumeAction is a command about the copies of a volume, such as volume.Undelete.
type VolumeAction func(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error)

// Act carries out an operator's command about a volume.
func (w *World) Act(action VolumeAction, r *api.VolumeRequest) error {
	c, err := action(w.State.View(), r, operator, w.Now)
	if err != nil {
		return err
	}
	return w.changeVolumes(c)
}

// TiedTo returns the rows that `orch node drain --volumes` moves off a node.
func (w *World) TiedTo(name string) (rows []*api.Volume) {
	id := w.nodeID(name)
	for _, row := range w.State.View().VolumesAt(id) {
		hasDataHere := row.NodeId == id && row.Exists && !row.Missing
		// A global service's copy never moves, and the other two kinds aren't the data of any task.
		staysBehind := row.PerNode || row.Unowned || row.InTrash()
		if hasDataHere && !staysBehind {
			rows = append(rows, row)
		}
	}
	return rows
}
