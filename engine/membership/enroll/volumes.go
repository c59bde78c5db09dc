package enroll

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume"
)

// CheckNoVolumes returns an error that lists the data on a node and the slots that use it, or nil if there is none.
func CheckNoVolumes(v state.View, node string) error {
	n := v.Node(node)
	if !v.Cluster().GetVolumesRecorded() {
		return legacyCheckNoVolumes(v, node)
	}
	data := dataOn(v, node)
	if n.GetStatus() != api.NodeUp {
		return dataLossError(n, data.descriptions, data.adviceWhileDown(n.GetName()))
	}
	return dataLossError(n, data.descriptions, data.adviceWhileUp(n.Name))
}

// nodeData is the data that the cluster would lose with a node.
type nodeData struct {
	descriptions []string // one for each volume

	// The advice names the last volume of each kind as an example. nil: there is none of that kind.
	movable  *api.Volume
	perNode  *api.Volume // of a global service, so it can't move
	unused   *api.Volume // no slot uses it
	replica  *api.Volume // its service can refill it from other replicas
	backedUp *api.Volume // it can be recovered on another node
}

func dataOn(v state.View, node string) nodeData {
	var data nodeData
	for _, row := range volume.BlockingRemoval(v, node) {
		data.add(v, row)
	}
	return data
}

func (d *nodeData) add(v state.View, row *api.Volume) {
	if v.CanRefill(row) {
		d.replica = row
	} else if !row.PerNode && v.HasBackup(row.Id) {
		d.backedUp = row
	}
	if users := v.VolumeUsers(row); len(users) > 0 {
		d.descriptions = append(d.descriptions, fmt.Sprintf("%q of %s", row.Name(), strings.Join(users, " and ")))
	} else {
		d.descriptions = append(d.descriptions, fmt.Sprintf("%q (not in use)", row.Id))
		d.unused = row
	}
	if row.PerNode {
		d.perNode = row
	} else {
		d.movable = row
	}
}

// adviceWhileDown names one way to go on without a node that can't be reached: replicas, a backup, or nothing.
func (d *nodeData) adviceWhileDown(node string) string {
	if d.replica != nil {
		return fmt.Sprintf("bring the node back; if it is gone for good, run "+
			"`orch volume abandon --replicas --node %s` first", node)
	}
	if d.backedUp != nil {
		return fmt.Sprintf("bring the node back; "+rejoinAdvice+"; if it is gone for good, run "+
			"`orch volume recover %s` first; --abandon-volumes lets the tasks start on empty volumes instead",
			d.backedUp.Id)
	}
	rescue := fmt.Sprintf("`orch node drain %s --volumes` can move it", node)
	if d.movable == nil && d.perNode != nil { // a drain doesn't move the volumes of global services
		rescue = fmt.Sprintf("`orch volume export %s --node %s` can save a copy", d.perNode.Id, node)
	}
	return fmt.Sprintf("bring the node back, so that %s; "+
		rejoinAdvice+"; only if the data is lost, give it up with --abandon-volumes", rescue)
}

// adviceWhileUp lists all the ways to get the data off a node.
func (d *nodeData) adviceWhileUp(node string) string {
	var ways []string
	if d.movable != nil {
		ways = append(ways, fmt.Sprintf("`orch node drain %s --volumes` moves it to other nodes, `orch volume "+
			"move %s` moves one volume, and `orch volume export %[2]s` saves a copy", node, d.movable.Id))
	}
	if d.perNode != nil {
		ways = append(ways, fmt.Sprintf("the volumes of global services don't move, but `orch volume export %s "+
			"--node %s` saves a copy", d.perNode.Id, node))
	}
	if d.unused != nil {
		ways = append(ways, fmt.Sprintf("`orch volume rm %s --node %s` removes one that isn't needed",
			d.unused.Id, node))
	}
	ways = append(ways, "or give it up with --abandon-volumes")
	return strings.Join(ways, "; ")
}

// dataLossError lists up to ten volumes of a node, followed by advice. It returns nil if there are none.
func dataLossError(n *api.Node, volumes []string, advice string) error {
	if len(volumes) == 0 {
		return nil
	}
	if count := len(volumes); count > 10 {
		volumes = append(volumes[:10], fmt.Sprintf("%d more", count-10))
	}
	return fmt.Errorf("node %q holds data that would be lost to the cluster: volume %s; %s",
		n.GetName(), strings.Join(volumes, ", "), advice)
}

// rejoinAdvice says how to get at the volumes of a node that can't come back, because its host has left by force.
const rejoinAdvice = "if its host has left the cluster, orch finds the data once you join it again " +
	"under another name, as a worker with the same labels"
