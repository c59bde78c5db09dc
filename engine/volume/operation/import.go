package operation

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/lazyregexp"
)

// `orch volume import` fills a new generation of a volume from an archive. The volume may have data, which is replaced
// on its own node. It may have lost its data, and can then come back on any node. Or it may have no row yet, even
// before its stack is deployed. This file only starts the operation, and next.go takes it from there.

// volumeName matches the names that playbooks may give a volume.
var volumeName = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,62}$`)

// isManagedID reports whether a playbook could declare a managed volume with an id.
func isManagedID(id string) bool {
	stack, name, _ := strings.Cut(id, "/")
	return spec.IsName(stack) && volumeName.MatchString(name)
}

// ImportRequest asks to replace the data of a volume with an archive, which the caller then sends to the target.
type ImportRequest struct {
	ID     string // of the new operation; unique
	By     string // name of the operator
	Volume string
	// Node is the id of the node that gets the data; empty: the only one that has the volume. It may be another one
	// than the volume's if there is no data to lose.
	Node string
}

// Import starts an import. A volume without a row gets one. Errors are refusals.
func Import(v state.View, r ImportRequest, now time.Time) (*Started, error) {
	if err := checkRecorded(v, "import", r.Volume); err != nil {
		return nil, err
	}
	row, err := rowToFill(v, r)
	if err != nil {
		return nil, err
	}
	// The group has only this row and the slots that use it, without their other volumes.
	g := groupOfRow(v, row)
	target := v.Node(cmp.Or(r.Node, row.NodeId)) // rowToFill has checked that it exists
	if err := checkImport(v, g, target); err != nil {
		return nil, cannot("import", r.Volume, err)
	}
	op := &api.VolumeOperation{
		Id: r.ID, Kind: api.OperationImport, By: r.By, Source: row.NodeId, Target: target.Id,
		Deadline: timestamppb.New(now.Add(receiveTimeout)),
	}
	// The import replaces the record of a failed restore. If it fails too, tasks still must not start on the empty row,
	// and their wait advises repeating that restore.
	if state.IsUnfilled(row) {
		op.FillsNewRow = true
		op.RunSubject = state.RestoredFrom(row)
	}
	return begin(v, g, op, now), nil
}

// hasData reports whether a row's node has its data, as far as the cluster knows.
func hasData(v state.View, row *api.Volume) bool {
	return row.Exists && !row.Missing && v.Node(row.NodeId) != nil
}

// isAboutToExist reports whether a task may be creating a row's volume right now.
func isAboutToExist(v state.View, row *api.Volume) bool {
	if row.Exists {
		return false
	}
	for _, slot := range row.Slots {
		for _, t := range v.TasksIn(slot) {
			if state.Live(t) && t.NodeId == row.NodeId {
				return true
			}
		}
	}
	return false
}

// rowToFill returns the row that a request means, which may be a new one.
func rowToFill(v state.View, r ImportRequest) (*api.Volume, error) {
	if r.Node == "" {
		return onlyRowToFill(v, r.Volume)
	}
	node := v.Node(r.Node)
	if node == nil {
		return nil, refuse(state.NotFound, "there is no node %q; `orch node ls` lists them", r.Node)
	}
	if row := v.CopyOn(r.Volume, r.Node); row != nil {
		return row, nil
	}
	rows := liveCopies(v, r.Volume)
	if len(rows) == 0 {
		return newRow(v, r.Volume, node)
	}
	// The volume is on other nodes. A row may only come to this one if it has no data to lose. The copy of a global
	// service (PerNode) never changes its node.
	lost := filter(rows, func(row *api.Volume) bool { return !hasData(v, row) && !row.PerNode })
	if len(lost) == 0 {
		return nil, refuse(state.InUse, "volume %q is on %s, not on node %q: import it there, or move it first with "+
			"`orch volume move`", r.Volume, NodeNames(rows), node.Name)
	}
	if len(lost) > 1 {
		return nil, refuse(state.InUse, "volume %q has lost several copies (on %s), and the archive could be any of "+
			"them: give the others up with `orch volume abandon %s --node NODE`", r.Volume, NodeNames(lost), r.Volume)
	}
	return lost[0], nil
}

// onlyRowToFill returns the row for a request that names no node, if there is no choice to make.
func onlyRowToFill(v state.View, id string) (*api.Volume, error) {
	rows := liveCopies(v, id)
	nodeCount, _ := v.Size()
	switch {
	case len(rows) == 0 && nodeCount == 1:
		return newRow(v, id, v.Nodes()[0])
	case len(rows) == 0:
		return nil, refuse(state.Invalid, "volume %q is on no node yet: choose one with --node", id)
	case len(rows) > 1:
		return nil, refuse(state.Invalid, "volume %q is on several nodes (%s): choose one with --node",
			id, NodeNames(rows))
	case v.Node(rows[0].NodeId) == nil:
		return nil, refuse(state.Invalid, "volume %q was on node %q, which was removed: choose another one with --node",
			id, rows[0].NodeName)
	}
	return rows[0], nil
}

// newRow returns the row for a volume that has none, as its stack declares it. Before the stack exists, it is a managed
// volume of the node's preferred runtime.
func newRow(v state.View, id string, n *api.Node) (*api.Volume, error) {
	row := &api.Volume{Id: id, Kind: api.VolumeManaged, Runtime: api.RuntimeDocker, NodeId: n.Id, NodeName: n.Name}
	row.Number, row.Generation = v.NextCopy(id)
	if v.Stack(row.Stack()) != nil {
		if !applyDeclaration(v, row) {
			return nil, refuse(state.NotFound,
				"no service of stack %q keeps data in %q; `orch volume ls` lists the volumes", row.Stack(), row.Name())
		}
		return row, nil
	}
	if !isManagedID(id) {
		return nil, refuse(state.Invalid, "%q is not the id of a managed volume, such as shop/data", id)
	}
	if !spec.HasRuntime(n, api.RuntimeDocker) {
		row.Runtime = api.RuntimeProcess
	}
	return row, nil
}

// applyDeclaration fills in a new row from the services that would mount it on its node, and reports whether any would.
func applyDeclaration(v state.View, row *api.Volume) (found bool) {
	onlyGlobal := true
	for _, svc := range v.ServicesOf(row.Stack()) {
		d, mounts := mountOf(v, svc, row)
		if !mounts {
			continue
		}
		found = true
		row.Kind = d.Kind
		row.OnRemove = d.OnRemove
		row.Runtime = svc.Spec.Task.GetRuntime()
		if svc.Spec.Mode != api.ModeGlobal {
			onlyGlobal = false
		}
	}
	row.PerNode = found && onlyGlobal
	return found
}

// mountOf returns how a service would mount a row on its node, if at all.
func mountOf(v state.View, svc *api.Service, row *api.Volume) (mount spec.Data, found bool) {
	if svc.Removed {
		return spec.Data{}, false
	}
	// The slots may still have an older version during a rollout, or there may be none. So a task of the newest version
	// comes last, and overrides them. They are still needed for a name such as data-2, which only slot 2 mounts.
	newest := &api.Task{ServiceId: svc.Id, SlotId: state.SlotID(svc.Id, "1"), Version: svc.Version, NodeId: row.NodeId}
	for _, t := range append(sampleTasks(v, svc, row.NodeId), newest) {
		for _, d := range v.TaskData(t) {
			if d.Name == row.Name() {
				mount, found = d, true
			}
		}
	}
	return mount, found
}

// checkImport returns why the row of a group can't get new data on a node, or nil.
func checkImport(v state.View, g group, target *api.Node) error {
	row := g.rows[0]
	if err := firstError(checkAgent(target), checkIdle(v, g)); err != nil {
		return err
	}
	switch {
	case row.Unowned:
		return fmt.Errorf("it belongs to no cluster; run `orch volume adopt %s` first", row.Id)
	case row.Outdated, v.DeclarationOf(row) == state.Unpinned: // these rule out a move for the same reasons
		return fmt.Errorf("it %s", whyImmovable(v, row))
	case row.Kind != api.VolumeManaged:
		return errors.New("orch doesn't replace a folder or an external volume: stop the stack, and unpack the " +
			"archive there yourself with `tar -xpf`")
	}
	// Releases only have to end first if the row has data. Otherwise they may be waiting for this very import.
	if hasData(v, row) {
		return checkNoRelease(v, g)
	}
	if target.Id == row.NodeId {
		return nil // no task changes its node
	}
	// The row and its tasks go to another node, and must leave no data behind.
	for _, other := range groupTiedTo(v, row).rows {
		if hasData(v, other) || isAboutToExist(v, other) {
			return fmt.Errorf("it is tied to %q, which is on node %q: import it there", other.Id, other.NodeName)
		}
	}
	return checkTarget(v, g, target)
}
