package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume"
)

// A recovery restores data that is lost: its node is down or removed, or reports it as missing. For example, db.1 had
// the volumes data and wal on node a, which has died. A recovery of either one restores both on one other node, as the
// task needs them together. If a is up and only data is missing, wal is intact, so data has to come back on a.

// RecoverRequest asks to bring a lost copy back from its backup, with all the lost ones that are tied to it.
type RecoverRequest struct {
	ID   string // of the new operation; unique
	By   string // name of the operator
	Row  *api.Volume
	Node string // id of the node that gets the data; empty: one that fits
	// ContentOf returns the content for a row, or the zero value if it has no backup.
	ContentOf func(*api.Volume) Content
}

// Recover starts a recovery. Errors are refusals.
func Recover(v state.View, r RecoverRequest, now time.Time) (*Started, error) {
	row := r.Row
	if err := checkRecorded(v, "recover", row.Id); err != nil {
		return nil, err
	}
	if !IsLost(v, row) && wasRecovered(row) {
		return nil, refuse(state.InUse, "volume %q is already recovered, and isn't lost: node %q is up and has it; "+
			"to give it another backup, use `orch volume restore` with --backup", row.Id, row.NodeName)
	}
	if !IsLost(v, row) {
		return nil, volume.NothingToRecover.Refuse(row,
			refuse(state.InUse, "volume %q isn't lost: node %q is up and has it", row.Id, row.NodeName))
	}
	g, intact := lostWith(v, row)
	// CanRefill holds for a replica of a database whose other members still have their data.
	if i := slices.IndexFunc(g.rows, v.CanRefill); i >= 0 {
		return nil, cannot("recover", row.Id, newerReplicas(g.rows[i]))
	}
	if err := checkIdle(v, g); err != nil { // no row or slot may be part of another operation
		return nil, cannot("recover", row.Id, err)
	}
	contents, err := contentsOf(v, g, r.ContentOf)
	if err != nil {
		return nil, cannot("recover", row.Id, err)
	}
	target, err := recoveryTarget(v, g, r, intact, contents)
	if err != nil {
		return nil, cannot("recover", row.Id, err)
	}
	// The slot of a global service is named after its node. So it only takes part if the target is the old node, or a
	// new one with the same name.
	if target.Name != row.NodeName {
		g = g.withoutGlobalUsers()
	}
	op := &api.VolumeOperation{Id: r.ID, Kind: api.OperationRecover, By: r.By, Target: target.Id}
	return beginRestore(v, g, op, contents, now), nil
}

// wasRecovered reports whether a row has the data that its last operation has recovered.
func wasRecovered(row *api.Volume) bool {
	op := row.Operation
	return op.GetKind() == api.OperationRecover && op.Committed() && op.Generation == row.Generation
}

// newerReplicas returns why a lost replica doesn't get its backup: its peers would follow it back in time.
func newerReplicas(row *api.Volume) error {
	return volume.Lost.Refuse(row, fmt.Errorf("other replicas of %q have newer data than its backup (to return all of "+
		"them to the backup, restore the volume after they have refilled it)", row.Id))
}

// lostWith returns the group of a lost row, with only the rows that are lost. If the node is up and only some volumes
// are missing, it also returns one that is intact.
func lostWith(v state.View, row *api.Volume) (lost group, intact *api.Volume) {
	tied := groupTiedTo(v, row)
	lost.users = tied.users
	for _, other := range tied.rows {
		isGlobalFolder := other.PerNode && other.Kind != api.VolumeManaged
		if isGlobalFolder && other.Id != row.Id {
			continue // every node has its own folder or external volume for a global service
		}
		if IsLost(v, other) {
			lost.rows = append(lost.rows, other)
		} else {
			intact = other
		}
	}
	return lost, intact
}

// contentsOf returns the content for each row of a group. Tasks need all of their volumes, and only an operator may
// decide that one of them starts empty.
func contentsOf(v state.View, g group, contentOf func(*api.Volume) Content) ([]Content, error) {
	contents := make([]Content, len(g.rows))
	var lacking []string
	var firstLacking *api.Volume
	for i, row := range g.rows {
		contents[i] = contentOf(row)
		if contents[i].Backup == nil {
			lacking = append(lacking, strconv.Quote(row.Id))
			firstLacking = cmp.Or(firstLacking, row)
		}
	}
	if len(lacking) > 0 {
		return nil, volume.HoldsUpRecovery.Refuse(firstLacking,
			fmt.Errorf("its tasks also need %s, of which there is no backup", strings.Join(lacking, ", ")))
	}
	for i, row := range g.rows {
		// For example, orch only fills managed volumes, and a dump needs a service that loads it.
		if err := checkFillable(v, row, contents[i]); err != nil {
			return nil, err
		}
	}
	return contents, nil
}

// recoveryTarget returns the node on which a group comes back, preferably one with the name of its old node. intact is
// a tied row that isn't lost, or nil.
func recoveryTarget(
	v state.View, g group, r RecoverRequest, intact *api.Volume, contents []Content,
) (*api.Node, error) {
	namesake := v.NodeNamed(r.Row.NodeName) // the old node itself, a new host with its name, or nil
	required, err := r.requiredNode(intact, namesake)
	if err != nil {
		return nil, err
	}
	want := nodeRequest{
		required: required, preferred: namesake.GetId(), avoided: g.nodesToAvoid(v),
		demand: demandOfContents(g.rows, contents),
	}
	return firstFit(v, want, func(n *api.Node) error {
		if n.Id == r.Row.NodeId { // no task changes its node
			return firstError(checkAgent(n), checkCanFill(n, contents...))
		}
		// checkTarget tries to place the group's tasks on n. Global tasks are left out even for a namesake,
		// where Recover keeps them in the operation: they don't follow the data, but belong to their node.
		return firstError(checkTarget(v, g.withoutGlobalUsers(), n), checkCanFill(n, contents...))
	})
}

// requiredNode returns the id of the only node that a recovery can go to, or "" if any will do.
func (r RecoverRequest) requiredNode(intact *api.Volume, namesake *api.Node) (string, error) {
	allows := func(node string) bool { return r.Node == "" || r.Node == node }
	if intact != nil {
		if !allows(intact.NodeId) {
			return "", fmt.Errorf("it is tied to %q, which is on node %q: recover it there, and then take both to "+
				"another node with `orch volume move %s NODE`", intact.Id, intact.NodeName, r.Row.Id)
		}
		return intact.NodeId, nil
	}
	if r.Row.PerNode {
		if namesake.GetStatus() != api.NodeUp || !allows(namesake.Id) {
			return "", fmt.Errorf("it belongs to a global service, so it only comes back on a node named %q: "+
				"remove the old node with `orch node rm %[1]s`, and join a host under its name", r.Row.NodeName)
		}
		return namesake.Id, nil
	}
	return r.Node, nil
}
