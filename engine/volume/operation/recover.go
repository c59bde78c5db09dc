package operation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// RecoverRequest asks to bring a lost copy back from its backup, with all the lost ones that are tied to it.
type RecoverRequest struct {
	ID   string // of the new operation; unique
	By   string // name of the operator
	Row  *api.Volume
	Node string // id of the node that gets the data; empty: one that fits
	// BackupOf returns the backup for a row, or nil if it has none.
	BackupOf func(*api.Volume) *api.Backup
}

// Recover starts a recovery. Errors are refusals.
func Recover(v state.View, r RecoverRequest, now time.Time) (*Started, error) {
	row := r.Row
	if err := checkRecorded(v, "recover", row.Id); err != nil {
		return nil, err
	}
	if !IsLost(v, row) {
		return nil, refuse(state.InUse, "volume %q isn't lost: node %q is up and has it; `orch volume restore %[1]s` "+
			"replaces its data with a backup", row.Id, row.NodeName)
	}
	g, stays := lostWith(v, row)
	if i := slices.IndexFunc(g.rows, v.CanRefill); i >= 0 {
		return nil, cannot("recover", row.Id, newerReplicas(g.rows[i]))
	}
	backups, err := backupsOf(v, g, r.BackupOf)
	if err = cmp.Or(checkIdle(v, g), err); err != nil {
		return nil, cannot("recover", row.Id, err)
	}
	target, err := recoveryTarget(v, g, r, stays)
	if err != nil {
		return nil, cannot("recover", row.Id, err)
	}
	if target.Name != row.NodeName { // the slots of global services belong to their node
		maps.DeleteFunc(g.users, func(slot string, _ *user) bool { return g.isGlobal(slot) })
	}
	op := &api.VolumeOperation{Id: r.ID, Kind: api.OperationRecover, By: r.By, Target: target.Id}
	return beginRestore(v, g, op, backups, now), nil
}

// newerReplicas returns why a lost replica doesn't get its backup: its peers would follow it back in time.
func newerReplicas(row *api.Volume) error {
	return fmt.Errorf("other replicas of %q have newer data than its backup: `orch volume abandon --replicas --node "+
		"%s` lets them fill an empty volume; if all of them should return to the backup, run `orch volume restore "+
		"%[1]s` after that", row.Id, row.NodeName)
}

// lostWith returns the group of a lost row with only the rows that are lost, and a tied row that isn't, or nil. The
// folders of global services are on every node, so they don't count.
func lostWith(v state.View, row *api.Volume) (g group, stays *api.Volume) {
	g = tiedTo(v, row)
	g.rows = slices.DeleteFunc(g.rows, func(other *api.Volume) bool {
		if other.PerNode && other.Kind != api.VolumeManaged && other.Id != row.Id {
			return true
		}
		if !IsLost(v, other) {
			stays = other
		}
		return stays == other
	})
	return g, stays
}

// backupsOf returns the backup of each row of a group. Tasks need all of their volumes, and only an operator may decide
// that one of them starts empty.
func backupsOf(v state.View, g group, of func(*api.Volume) *api.Backup) (all []*api.Backup, err error) {
	var ids, commands []string
	for _, row := range g.rows {
		b := of(row)
		if b == nil {
			ids = append(ids, fmt.Sprintf("%q", row.Id))
			commands = append(commands, fmt.Sprintf("`orch volume abandon %s --node %s`", row.Id, row.NodeName))
			continue
		}
		all, err = append(all, b), cmp.Or(err, checkFillable(v, row, b))
	}
	if len(ids) > 0 {
		return nil, fmt.Errorf("its tasks also need %s, of which there is no backup; to start them without that data, "+
			"run %s first", strings.Join(ids, ", "), strings.Join(commands, " and "))
	}
	return all, err
}

// recoveryTarget returns the node on which a group comes back, preferably one with the name of its old node. stays is a
// tied row that isn't lost, or nil.
func recoveryTarget(v state.View, g group, r RecoverRequest, stays *api.Volume) (*api.Node, error) {
	row, want := r.Row, r.Node
	namesake := v.NodeNamed(row.NodeName)
	switch {
	case stays != nil && cmp.Or(want, stays.NodeId) != stays.NodeId:
		return nil, fmt.Errorf("it is tied to %q, which is on node %q: recover it there, and then take both to "+
			"another node with `orch volume move %s NODE`", stays.Id, stays.NodeName, row.Id)
	case stays != nil:
		want = stays.NodeId
	case !row.PerNode:
	case namesake.GetStatus() != api.NodeUp || cmp.Or(want, namesake.Id) != namesake.Id:
		return nil, fmt.Errorf("it belongs to a global service, so it only comes back on a node named %q: remove the "+
			"old node with `orch node rm %[1]s`, and join a host under its name", row.NodeName)
	default:
		want = namesake.Id
	}
	return firstFit(v, want, namesake.GetId(), func(n *api.Node) error {
		if n.Id == row.NodeId {
			return cmp.Or(checkAgent(n), checkRestic(n))
		}
		moving := group{rows: g.rows, users: maps.Clone(g.users)}
		maps.DeleteFunc(moving.users, func(slot string, _ *user) bool { return g.isGlobal(slot) })
		return cmp.Or(checkTarget(v, moving, n), checkRestic(n))
	})
}
