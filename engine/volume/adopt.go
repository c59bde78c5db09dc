package volume

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// `orch volume undelete` and `orch volume adopt` both make one copy the data that tasks use. This file finds the copy
// that a request means. edit.chooseAll (choose.go) does the rest, and puts the copies that it replaces, its rivals,
// into the trash.
//
// A row is live if it is outside the trash, and retained unless it is being purged. It is sound unless it is missing,
// outdated or unowned. It is in doubt if it isn't sound, or its node isn't up.

// Undelete takes the copies that a request names out of the trash, with all that the same operation has replaced. The
// copies that have their slots or their nodes go to the trash in turn, so a second Undelete reverts the first.
//
// It never takes an unowned copy over. And unlike Adopt, it allows a node that the services' constraints rule out: to
// undo a move, an operator may return to the old data first, and change the constraints afterward.
func Undelete(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	rows, err := findUndeletable(v, r)
	if err != nil {
		return nil, err
	}
	// A snapshot may not fit the code that runs now, so the operator has to name its generation. If the first row is
	// one, all are, as findTrashed prefers other copies.
	if s := state.VolumeSnapshotOf(rows[0]); s.GetTakenAt() != nil && r.Generation == nil {
		return nil, refuse(state.NotFound, "volume %q has only a snapshot from before release %d in the trash: "+
			"`orch stack rollback %s --data` takes code and data back, and `--generation %d` only the data",
			r.Volume, s.Release, rows[0].Stack(), rows[0].Generation)
	}
	// Remove may have put the cluster's copies into the trash together with an unowned one, which stays there.
	rows = prefer(rows, func(row *api.Volume) bool { return !row.Unowned })
	if rows[0].Unowned {
		return nil, refuse(state.InUse, "volume %q on node %q isn't this cluster's: `orch volume adopt %[1]s "+
			"%[3]s` takes it over", r.Volume, rows[0].NodeName, flagsOf(rows[0], v.Copies(r.Volume)))
	}
	e := newEdit(v, now)
	if err := e.chooseAll(withSameOperation(v, rows), by); err != nil {
		return nil, err
	}
	return e.change(), nil
}

// findUndeletable returns the rows that a request to undelete means. It names either a volume or a whole stack.
func findUndeletable(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	if api.IsStackName(r.Volume) {
		return lastReplaced(v, r)
	}
	return findTrashed(v, r)
}

// Adopt makes a copy the data of its volume: one that is unowned, in doubt after a restore, or one of several. For a
// folder or an external volume, it also accepts a node that has no row yet, and the agent there checks it.
func Adopt(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	e := newEdit(v, now)
	e.replacesAll = r.Only // the chosen copy replaces all others of the volume
	// --only merges the copies that have rows, so it never means a node without one.
	if row, node := findMovedByHand(v, r); row != nil && !r.Only {
		return e.adoptOn(row, node)
	}
	row, err := findAdoptable(v, r)
	if err != nil {
		return nil, err
	}
	chosen := withSameOperation(v, []*api.Volume{row})
	if err := e.chooseAll(chosen, by); err != nil {
		return nil, err
	}
	for _, old := range chosen {
		if old.Unowned {
			takeOwnership(e.modify(old))
		}
	}
	wasUsable := isLive(row) && isSound(row) // row is still the view's, from before the edit
	hadRivals := len(e.keys) > 1             // e.keys has the chosen row, and each other row that chooseAll has changed
	if wasUsable && !hadRivals {
		return nil, refuse(state.InUse, "there is nothing to adopt: the copy of volume %q on node %q is the cluster's "+
			"own, and no other one is in its way", row.Id, row.NodeName)
	}
	adopted := e.modify(row) // the clone that chooseAll has changed
	// A service must not lose a usable copy for one on a node where it can't run.
	if err := e.checkNodes(adopted); err != nil {
		return nil, err
	}
	return e.change(), nil
}

// adoptOn points a row to another node, because an operator says that its data is there now. If it isn't, that node's
// next report marks the row as missing.
func (e *edit) adoptOn(old *api.Volume, node *api.Node) (*api.ChangeVolumes, error) {
	if err := checkIdle(old); err != nil {
		return nil, err
	}
	row := e.modify(old)
	e.relocate(row, node)
	row.Missing = false
	e.markChosen(row)
	if err := e.checkNodes(row); err != nil {
		return nil, err
	}
	return e.change(), nil
}

// findMovedByHand handles a request that names a node without a row, because an operator has put a folder or an
// external volume there, which no agent finds by itself. It returns the row of that data and the node, or nil.
func findMovedByHand(v state.View, r *api.VolumeRequest) (*api.Volume, *api.Node) {
	node := v.NodeNamed(r.Node)
	if node == nil {
		node = v.Node(r.Node)
	}
	if node == nil || !state.KnowsRows(node) || v.CopyOn(r.Volume, node.Id) != nil {
		return nil, nil
	}
	live := filter(v.Copies(r.Volume), isLive)
	// Agents find managed volumes by themselves, an unowned copy isn't the cluster's data, and a global service's never
	// moves.
	rows := filter(live, func(c *api.Volume) bool { return !isDiscoverable(c) && !c.Unowned && !c.PerNode })
	// Of several replicas, the operator must mean the one whose copy can't be used.
	rows = prefer(rows, func(c *api.Volume) bool { return isInDoubt(v, c) })
	if len(rows) != 1 {
		return nil, nil
	}
	return rows[0], node
}

// findAdoptable returns the one row that a request to adopt means.
func findAdoptable(v state.View, r *api.VolumeRequest) (*api.Volume, error) {
	found, err := Find(v, r)
	if err != nil {
		return nil, err
	}
	// Prefer copies whose data is still there. Then leave out the ordinary trash, which is what Undelete is for.
	found = prefer(found, func(c *api.Volume) bool { return isRetained(c) && !c.Missing && v.Node(c.NodeId) != nil })
	found = prefer(found, func(c *api.Volume) bool { return isLive(c) || c.Unowned || c.Outdated })
	if len(found) > 1 {
		return nil, refuseAmbiguous(found)
	}
	return found[0], checkPresent(v, found[0])
}
