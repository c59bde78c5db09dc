package volume

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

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
	if api.IsStackName(r.Volume) {
		if err := checkNoUndeleteInProgress(v, rows, now); err != nil {
			return nil, err
		}
	}
	c := choice{edit: newEdit(v, now), by: by}
	if _, err := c.chooseAll(rows); err != nil {
		return nil, withWayPastMissing(v, rows, err)
	}
	return c.change(), nil
}

// withWayPastMissing adds to the refusal of an undelete how to do without one of its rows whose data is gone. The rows
// of an operation only return together, so that one would otherwise keep all the others in the trash.
func withWayPastMissing(v state.View, rows []*api.Volume, err error) error {
	missing := filter(rows, (*api.Volume).GetMissing)
	if len(missing) == 0 || len(missing) == len(rows) {
		return err
	}
	row := missing[0]
	return fmt.Errorf("%w; to bring back the other volumes without the missing copy of %[2]s, run "+
		"`orch volume purge %[2]s %[3]s` and try again", err, row.Id, flagsOf(row, v.Copies(row.Id)))
}

// findUndeletable returns the rows that a request to undelete means. It names either a volume or a whole stack.
func findUndeletable(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	if api.IsStackName(r.Volume) {
		return lastReplaced(v, r)
	}
	rows, err := findTrashed(v, r)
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
	return withSameOperation(v, rows), nil
}
