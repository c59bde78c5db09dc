package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// NodeUp adds a node, or reconnects it. Zero fields get defaults; a node whose id was removed gets
// another id and keeps its name and its disk.
func (w *World) NodeUp(n *api.Node) error {
	n = proto.CloneOf(n)
	n.Name = cmp.Or(n.Name, n.Id)
	for w.wasRemoved(n.Id) {
		n.Id += "'"
	}
	if w.State.View().Node(n.Id) != nil {
		w.agents[n.Id].isDisconnected = false
		w.agents[n.Id].reconnect(w)
		up := &api.SetNode{Id: n.Id, Status: api.NodeUp, StatusReasonPhrase: phrase.AgentCameBack}
		return w.commit(&api.Command{Kind: &api.Command_SetNode{SetNode: up}})
	}
	n.Status, n.StatusSince = api.NodeUp, timestamppb.New(w.Now)
	setNodeDefaults(n)
	w.startAgent(n)
	return w.commit(&api.Command{Kind: &api.Command_PutNode{PutNode: n}})
}

// wasRemoved reports whether a node with this id was removed, in this world or in its origin.
func (w *World) wasRemoved(id string) bool {
	hasID := func(r *api.RemovedNode) bool { return r.Id == id }
	return w.removedNodes[id] || slices.ContainsFunc(w.State.View().Cluster().GetRemoved(), hasID)
}

func setNodeDefaults(n *api.Node) {
	n.CreatedAt = cmp.Or(n.CreatedAt, n.StatusSince)
	n.Availability = cmp.Or(n.Availability, api.NodeActive)
	n.Role = cmp.Or(n.Role, api.RoleAgent)
	n.Facts = cmp.Or(n.Facts, &api.NodeFacts{CpusMilli: 8000, Memory: 16 << 30})
	// A caller that lists the runtimes describes the agent itself, and may leave it old or without restic.
	if n.Facts.Runtimes == nil {
		n.Facts.Runtimes = []*api.RuntimeFacts{{Name: api.RuntimeDocker}, {Name: api.RuntimeProcess}}
		n.Facts.CommandSet, n.Facts.Restic = api.CommandSet, Restic
	}
}

// startAgent creates the agent of a new node, and puts the volumes that its facts list on its disk.
func (w *World) startAgent(n *api.Node) {
	a := &agent{nodeID: n.Id, host: n.Name, actual: map[string]*api.TaskStatus{}}
	w.agents[n.Id] = a
	d, bringsDisk := w.disks[n.Name] // as when the host joins again
	if bringsDisk {
		for _, c := range d.copies {
			c.uncommittedOp = "" // the new agent won't clean up after an operation of the removed node
		}
	}
	for _, r := range n.Facts.Runtimes {
		for _, name := range r.Volumes {
			if w.disk(n.Name).copies[location{r.Name, name}] == nil {
				w.PutCopy(n.Name, name, "operator")
			}
		}
	}
	if bringsDisk || w.hasHadVolumes { // it has something to report, or the leader waits for its first report
		a.reconnect(w)
	}
}

// NodeDown disconnects a node; its tasks run on.
func (w *World) NodeDown(name string) error {
	w.Disconnect(name)
	w.requeueReports()
	return w.NodeSet(name, &api.SetNode{Status: api.NodeDown, StatusReasonPhrase: phrase.HeartbeatsEnded})
}

// NodeRemove removes a node from the cluster.
func (w *World) NodeRemove(name string) error {
	return w.commit(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: w.nodeID(name)}}})
}

// dropAgents ends the agents of the nodes that an entry has removed.
func (w *World) dropAgents(deltas []state.Delta) {
	for _, d := range deltas {
		if gone, ok := d.Before.(*api.Node); ok && d.After == nil {
			delete(w.agents, gone.Id)
			putInMap(&w.removedNodes, gone.Id, true)
			w.requeueReports()
		}
	}
}

// Abandon gives up the volumes on a removed node.
func (w *World) Abandon(name string) error {
	for _, gone := range w.State.View().Cluster().GetRemoved() {
		if gone.Name == name {
			remove := &api.RemoveNode{Id: gone.Id, AbandonVolumes: true}
			return w.commit(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: remove}})
		}
	}
	return fmt.Errorf("no node %q was removed", name)
}

// NodeSet changes a node, as operators do.
func (w *World) NodeSet(name string, s *api.SetNode) error {
	s.Id = w.nodeID(name)
	return w.commit(&api.Command{Kind: &api.Command_SetNode{SetNode: s}})
}

// nodeID returns the id of the node of that name, or the name itself if there is none.
func (w *World) nodeID(name string) string {
	return cmp.Or(w.State.View().NodeNamed(name).GetId(), name)
}

// Rebalance requests the moves that `orch rebalance` would, and returns them.
func (w *World) Rebalance() ([]*api.Move, error) {
	moves, _ := schedule.Rebalance(w.State.View(), "", w.Now)
	if len(moves) == 0 {
		return nil, nil
	}
	c := &api.Changes{}
	for _, m := range moves {
		c.Change = append(c.Change, &api.TaskChange{Id: m.TaskId, MovePhrase: m.ReasonPhrase})
	}
	_, err := w.Propose(&api.Command{Kind: &api.Command_Changes{Changes: c}})
	return moves, err
}

// NodeState reports whether a node of that name is in the cluster, and whether it is disconnected.
func (w *World) NodeState(name string) (known, down bool) {
	a := w.agents[w.nodeID(name)]
	return a != nil, a != nil && a.isDisconnected
}

// Nodes returns the number of nodes.
func (w *World) Nodes() int { return len(w.agents) }

// Running returns how many tasks of each slot actually run, whatever the engine believes.
func (w *World) Running() map[string]int {
	n := map[string]int{}
	for _, a := range w.agents {
		for id, st := range a.actual {
			if hasProcess(st.State) {
				slot, _, _ := strings.Cut(id, "#")
				n[slot]++
			}
		}
	}
	return n
}
