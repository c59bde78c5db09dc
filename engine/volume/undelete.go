package volume

import (
	"fmt"
	"slices"
	"strings"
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
	c := choice{edit: newEdit(v, now), by: by}
	for _, row := range withSameOperation(v, rows) {
		if _, err := c.choose(row); err != nil {
			return nil, err
		}
	}
	return c.change(), nil
}

// UndeleteWarning says which services can't run where an undelete puts their data, and what to do about it, or returns
// "". changed has the rows as they are after the undelete.
func UndeleteWarning(v state.View, changed []*api.Volume) string {
	var warnings []string
	isNamed := map[string]bool{} // a service's volumes move together, so one warning covers them
	for _, row := range filter(changed, isLive) {
		if v.Node(row.NodeId) == nil {
			continue // the wait of its tasks says that the node was removed
		}
		for _, id := range servicesOf(v, row.Slots) {
			svc := v.Service(id)
			followsRow := svc.Spec.Mode != api.ModeGlobal && isMountedBy(v, row, svc)
			if !followsRow || isNamed[id] {
				continue
			}
			if err := checkFit(v, svc, row); err != nil {
				isNamed[id] = true
				warnings = append(warnings, fmt.Sprintf("service %q can't run on node %q, because %v: it will wait "+
					"until you change that, or move the data with `orch volume move %s --node %[2]s`",
					id, row.NodeName, err, row.Id))
			}
		}
	}
	return strings.Join(warnings, "; ")
}

// findUndeletable returns the rows that a request to undelete means. It names either a volume or a whole stack.
func findUndeletable(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	if api.IsStackName(r.Volume) {
		return lastReplaced(v, r)
	}
	return findTrashed(v, r)
}

// lastReplaced handles `orch volume undelete STACK`, where r.Volume is the stack's name. It returns the row that an
// operation has most recently put into the trash. One is enough, as withSameOperation adds the others.
func lastReplaced(v state.View, r *api.VolumeRequest) ([]*api.Volume, error) {
	rows := filter(v.VolumesOf(r.Volume), func(c *api.Volume) bool { return c.Trash.GetOperation() != "" })
	switch {
	case r.Node != "" || r.Generation != nil:
		return nil, refuse(state.Invalid, "--node and --generation need a volume: write STACK/VOLUME")
	case len(rows) == 0:
		return nil, refuse(state.NotFound, "the trash has no data that a restore or a move of stack %q has "+
			"replaced; `orch volume ls --trash` lists what it has", r.Volume)
	}
	newest := slices.MaxFunc(rows, func(a, b *api.Volume) int {
		return a.Trash.At.AsTime().Compare(b.Trash.At.AsTime())
	})
	return []*api.Volume{newest}, nil
}
