package advice

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/drain"
	"orch/engine/volume/operation"
)

// The requests about a whole node. For most of them, the CLI makes one call for each volume, and fails if any does.

// RemoveNode is `orch node rm`. It is never advised for a node that is up, which has to be drained first.
func RemoveNode(n *api.Node) Request {
	return Request{command: "orch node rm " + n.Name, run: func(t *Trial) error {
		if rows := t.blockingRemoval(n); len(rows) > 0 {
			return fmt.Errorf("node %q still has %s", n.Name, listVolumes(rows))
		}
		return t.removeNode(n, &api.RemoveNode{Id: n.Id})
	}}
}

// AbandonNode is RemoveNode with --abandon-volumes.
func AbandonNode(n *api.Node) Request {
	command := "orch node rm " + n.Name + " --abandon-volumes"
	return Request{command: command, discardsData: true, run: func(t *Trial) error {
		if err := t.finishLeaving(n); err != nil {
			return err
		}
		if err := volume.CheckReplicasOn(t.view, n.Id, t.now); err != nil {
			return err
		}
		return t.removeNode(n, &api.RemoveNode{Id: n.Id, AbandonVolumes: true})
	}}
}

func (t *Trial) removeNode(n *api.Node, r *api.RemoveNode) error {
	if n.Status == api.NodeUp {
		return fmt.Errorf("node %q is up", n.Name)
	}
	// Raft's quorum isn't in the state. But an engine that is down doesn't count towards it, as long as another leads.
	isEngineUp := func(other *api.Node) bool { return other.Role == api.RoleEngine && other.Status == api.NodeUp }
	if n.Role == api.RoleEngine && !slices.ContainsFunc(t.view.Nodes(), isEngineUp) {
		return fmt.Errorf("node %q is an engine, and no other one is up", n.Name)
	}
	return t.apply(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: r}})
}

// finishLeaving takes the rows off a node that earlier steps will have moved or recovered.
func (t *Trial) finishLeaving(n *api.Node) error {
	change := &api.ChangeVolumes{}
	for _, row := range t.view.VolumesAt(n.Id) {
		if t.isLeaving(row) {
			change.Delete = append(change.Delete, row)
		}
	}
	if len(change.Delete) == 0 {
		return nil
	}
	return t.apply(volume.Command(change))
}

// blockingRemoval returns the rows that keep a node from being removed once the earlier steps have finished.
func (t Trial) blockingRemoval(n *api.Node) []*api.Volume {
	return slices.DeleteFunc(volume.BlockingRemoval(t.view, n.Id), t.isLeaving)
}

func (t Trial) isLeaving(row *api.Volume) bool { return t.leaving[row.Key()] }

// DrainVolumes is `orch node drain --volumes`.
func DrainVolumes(n *api.Node) Request {
	return Request{command: "orch node drain " + n.Name + " --volumes", run: func(t *Trial) error {
		set := &api.SetNode{Id: n.Id, Availability: api.NodeDrain}
		if err := t.apply(&api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
			return err
		}
		if err := t.evict(n); err != nil {
			return err
		}
		for _, row := range t.view.VolumesAt(n.Id) {
			if !drain.IsTiedTo(row, n) || !t.isNeeded(row) || t.isLeaving(row) {
				continue
			}
			if err := Move(t.view, row, nil).run(t); err != nil {
				return err
			}
		}
		return nil
	}}
}

// Waiting adds --wait to a drain.
func (r Request) Waiting() Request {
	r.command += " --wait"
	return r
}

// RecoverNode is `orch volume recover --from`, for the node with a name. The node may have been removed.
func RecoverNode(node string) Request {
	return Request{command: "orch volume recover --from " + node, discardsData: true, run: func(t *Trial) error {
		rows := t.lostOn(node, t.isNeeded)
		if len(rows) == 0 {
			return fmt.Errorf("node %q has no lost volume that a service needs", node)
		}
		for _, row := range rows {
			if err := t.bringBack(row); err != nil {
				return err
			}
		}
		return nil
	}}
}

// bringBack has a lost row filled by its peers, whose data is the newest, or else recovers it from its backup.
func (t *Trial) bringBack(row *api.Volume) error {
	if t.isLeaving(row) {
		return nil // it is tied to an earlier one
	}
	var replicaRefusal error
	if t.view.IsReplicaVolume(row) {
		replicaRefusal = t.abandon(row).run(t)
		if replicaRefusal == nil {
			return nil
		}
	}
	// A history may do without a backup, but only its task knows whether it has recorded anything.
	if !t.view.HasBackup(row.Id) {
		return cmp.Or(replicaRefusal, fmt.Errorf("volume %q has no backup", row.Id))
	}
	err := Restore(&api.RestoreVolumeRequest{Volume: row.Id, From: row.NodeName, Recover: true}).run(t)
	if err != nil {
		return cmp.Or(replicaRefusal, err)
	}
	return nil
}

// AbandonReplicas is `orch volume abandon --replicas`, for the node with a name. The node may have been removed.
func AbandonReplicas(node string) Request {
	command := "orch volume abandon --replicas --node " + node
	return Request{command: command, discardsData: true, run: func(t *Trial) error {
		rows := t.lostOn(node, t.view.IsReplicaVolume)
		if len(rows) == 0 {
			return fmt.Errorf("node %q has no lost replica", node)
		}
		for _, row := range rows {
			if err := t.abandon(row).run(t); err != nil {
				return err
			}
		}
		return nil
	}}
}

func (t Trial) abandon(row *api.Volume) Request {
	return Abandon(volume.RequestFor(row, liveCopies(t.view, row.Id)))
}

// lostOn returns the matching rows that are missing or out of reach on the node with a name or an id.
func (t Trial) lostOn(node string, matches func(*api.Volume) bool) (rows []*api.Volume) {
	for _, row := range t.view.Volumes() {
		if volume.IsOn(row, node) && !row.InTrash() && operation.IsLost(t.view, row) && matches(row) {
			rows = append(rows, row)
		}
	}
	return rows
}

// isNeeded reports whether a service depends on the data of this very copy.
func (t Trial) isNeeded(row *api.Volume) bool {
	return t.view.DeclarationOf(row) != state.Unpinned && !volume.IsUnused(t.view, row)
}
