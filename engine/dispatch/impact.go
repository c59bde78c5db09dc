package dispatch

import (
	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
)

// impact is what changes of the state mean to sessions, besides the endpoint table.
type impact struct {
	isIncomplete        bool                // changes were missed, so anything else may have changed too
	reassignedTasks     map[string][]string // by node
	changedNodes        map[string]bool
	lostNodes           []string        // they were removed or went down
	nodesWithNewOrders  map[string]bool // for volumes or backups
	changesBackupTarget bool
	changesMembership   bool // the engines or the CA
}

func impactOf(v state.View, news loop.News) impact {
	im := impact{
		isIncomplete: news.Missed, reassignedTasks: map[string][]string{}, changedNodes: map[string]bool{},
		nodesWithNewOrders: map[string]bool{},
	}
	for _, change := range news.Changes {
		for _, d := range change.Deltas {
			im.add(d)
		}
	}
	if im.isIncomplete {
		for _, n := range v.Nodes() {
			im.changedNodes[n.Id] = true
		}
	}
	if im.changesBackupTarget { // the order for a run includes its target's address and credentials
		for _, run := range v.OpenBackupRuns() {
			im.nodesWithNewOrders[run.NodeId] = true
		}
	}
	return im
}

// mayStrandVolumes reports whether a node with volumes may have been lost. Its host may have joined again under a new
// id, and have reported the same volumes, which can only be recognized now. The volumes of global services only count
// once the node is removed, so that a node that goes down usually causes no work.
func (im *impact) mayStrandVolumes(v state.View) bool {
	for _, node := range im.lostNodes {
		for _, row := range v.VolumesAt(node) {
			if !row.PerNode || v.Node(node) == nil {
				return true
			}
		}
	}
	return im.isIncomplete
}

func (im *impact) add(d state.Delta) {
	switch row := rowOf(d).(type) {
	case *api.Task:
		if isReassigned(beforeAndAfter[*api.Task](d)) { // a task never moves, so only one node is concerned
			im.reassignedTasks[row.NodeId] = append(im.reassignedTasks[row.NodeId], row.Id)
		}
	case *api.Node:
		before, after := beforeAndAfter[*api.Node](d)
		im.changedNodes[row.Id] = true
		if engineAt(before) != engineAt(after) {
			im.changesMembership = true
		}
		wentDown := before.GetStatus() == api.NodeUp && after.GetStatus() != api.NodeUp
		if after == nil || wentDown {
			im.lostNodes = append(im.lostNodes, row.Id)
		}
	case *api.Volume:
		before, after := beforeAndAfter[*api.Volume](d)
		// A row concerns its node and, during a move, the target. The id "" for neither matches no session.
		for _, v := range []*api.Volume{before, after} {
			im.nodesWithNewOrders[v.GetNodeId()] = true
			im.nodesWithNewOrders[v.GetOperation().GetTarget()] = true
		}
	case *api.BackupRun:
		im.nodesWithNewOrders[row.NodeId] = true
	case *api.BackupTarget:
		im.changesBackupTarget = true
	case *api.Cluster:
		// This wakes all sessions, so they also send their first orders when the cluster starts to record volumes.
		im.changesMembership = true
	}
}

// engineAt returns the address of a node's engine, or "" if the node isn't an engine.
func engineAt(n *api.Node) string {
	if n.GetRole() != api.RoleEngine {
		return ""
	}
	return n.GetEngineAddress()
}
