package operation

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// A restore into a new row, as with --as or after the volume was removed.

// groupToCreate returns the group of a new row, and its node: preferably the one where the backup was made.
func groupToCreate(v state.View, r RestoreRequest) (group, *api.Node, error) {
	if !isManagedID(r.Volume) {
		return group{}, nil, errors.New("that is not the id of a managed volume, such as shop/data")
	}
	preferred := v.NodeNamed(r.Backup.NodeName).GetId()
	if r.Replay != nil {
		preferred = "" // that is the history's node, whose loss would then take both
	}
	want := nodeRequest{
		required: r.Node, preferred: preferred, avoided: nodesToAvoid(v, r.Volume),
		demand: demand{r.Backup.Runtime: restoredSize(r.Backup)},
	}
	target, err := firstFit(v, want, func(n *api.Node) error {
		row := newRowForBackup(v, r, n)
		if row.PerNode && r.Node == "" && n.Name != r.Backup.NodeName {
			return fmt.Errorf("each node has its own copy, and the backup is not that of %q: choose a node with --node",
				n.Name)
		}
		g := group{rows: []*api.Volume{row}}
		return firstError(checkTarget(v, g, n), checkCanFill(n, r.Content), checkMounters(v, row, n))
	})
	if err != nil {
		return group{}, nil, err
	}
	return group{rows: []*api.Volume{newRowForBackup(v, r, target)}}, target, nil
}

// newRowForBackup returns the row that a restore would create on a node. No service has to declare the volume.
func newRowForBackup(v state.View, r RestoreRequest, n *api.Node) *api.Volume {
	b := r.Backup
	row := &api.Volume{Id: r.Volume, Kind: api.VolumeManaged, Runtime: b.Runtime, NodeId: n.Id, NodeName: n.Name}
	applyDeclaration(v, row) // if no service mounts it, the values above stay
	// Backup.Copy is empty, a node's name, or the id of a slot such as shop/db.2. In the last case, the row is reserved
	// for that slot, so that the replica gets its own data back.
	if b.Subject == row.Id && strings.Contains(b.Copy, "/") {
		row.Slots = []string{b.Copy}
	}
	row.Number, row.Generation = v.NextCopy(row.Id)
	return row
}

// checkMounters returns why the tasks that will use a new row couldn't run on its node, or nil.
func checkMounters(v state.View, row *api.Volume, n *api.Node) error {
	g := group{users: map[string]*user{}}
	ledger := place.NewLedger(v)
	for _, svc := range v.ServicesOf(row.Stack()) {
		if svc.Spec.Mode == api.ModeGlobal {
			continue // its tasks don't follow the row
		}
		t := firstWithoutCopy(v, svc, row)
		if t == nil {
			continue
		}
		home := ledger.Home(svc, t)
		isTiedByOtherData := home.IsFixed() && home.Row != nil && home.Row.Id != row.Id
		if isTiedByOtherData && home.Node != n.Id {
			return fmt.Errorf("it is tied to %q, which is on node %q, not on %q",
				home.Row.Id, home.Row.NodeName, n.Name)
		}
		g.users[t.SlotId] = &user{svc: svc, task: t}
	}
	return checkTasksFit(v, g, n)
}

// firstWithoutCopy returns a sample task for the slot of a service that would get a new row, or nil. That is the first
// one that mounts the volume and has no copy of it.
func firstWithoutCopy(v state.View, svc *api.Service, row *api.Volume) *api.Task {
	copies := liveCopies(v, row.Id)
	for _, t := range sampleTasks(v, svc, row.NodeId) {
		mounts := slices.ContainsFunc(v.TaskData(t), func(d spec.Data) bool { return d.Name == row.Name() })
		hasCopy := slices.ContainsFunc(copies, func(c *api.Volume) bool { return slices.Contains(c.Slots, t.SlotId) })
		if mounts && !hasCopy {
			return t
		}
	}
	return nil
}
