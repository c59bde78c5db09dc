package simulate

import (
	"cmp"
	"fmt"
	"slices"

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
	was := func(r *api.RemovedNode) bool { return r.Id == n.Id }
	for w.removed[n.Id] || slices.ContainsFunc(w.State.View().Cluster().GetRemoved(), was) {
		n.Id += "'"
	}
	if old := w.State.View().Node(n.Id); old != nil {
		w.agents[n.Id].down = false
		w.agents[n.Id].reconnect(w)
		up := &api.SetNode{Id: n.Id, Status: api.NodeUp, StatusReasonPhrase: phrase.AgentCameBack}
		return w.commit(&api.Command{Kind: &api.Command_SetNode{SetNode: up}})
	}
	n.Status, n.StatusSince = api.NodeUp, timestamppb.New(w.Now)
	n.CreatedAt = cmp.Or(n.CreatedAt, n.StatusSince)
	n.Availability = cmp.Or(n.Availability, api.NodeActive)
	n.Role = cmp.Or(n.Role, api.RoleAgent)
	n.Facts = cmp.Or(n.Facts, &api.NodeFacts{CpusMilli: 8000, Memory: 16 << 30})
	if n.Facts.Runtimes == nil {
		n.Facts.Runtimes = []*api.RuntimeFacts{{Name: api.RuntimeDocker}, {Name: api.RuntimeProcess}}
		n.Facts.CommandSet, n.Facts.Restic = api.CommandSet, Restic
	}
	a := &agent{node: n.Id, host: n.Name, local: map[string]*api.TaskStatus{}}
	if w.agents[n.Id] = a; w.disks[n.Name] != nil {
		a.reconnect(w)
		for _, c := range w.disks[n.Name].copies {
			c.filledBy = "" // an agent undoes nothing that it did under another id
		}
	}
	for _, r := range n.Facts.Runtimes {
		for _, name := range r.Volumes {
			if w.disk(n.Name).copies[location{r.Name, name}] == nil {
				w.PutCopy(n.Name, name, "operator")
			}
		}
	}
	if w.hasVolumes { // the leader waits for its first report
		a.reconnect(w)
	}
	return w.commit(&api.Command{Kind: &api.Command_PutNode{PutNode: n}})
}

// NodeDown disconnects a node; its tasks run on.
func (w *World) NodeDown(name string) error {
	w.Cut(name)
	w.review()
	return w.NodeSet(name, &api.SetNode{Status: api.NodeDown, StatusReasonPhrase: phrase.HeartbeatsEnded})
}

// NodeRemove removes a node from the cluster.
func (w *World) NodeRemove(name string) error {
	return w.commit(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: w.node(name)}}})
}

// dropAgents ends the agents of the nodes that an entry has removed.
func (w *World) dropAgents(deltas []state.Delta) {
	for _, d := range deltas {
		if gone, is := d.Before.(*api.Node); is && d.After == nil {
			delete(w.agents, gone.Id)
			set(&w.removed, gone.Id, true)
			w.review()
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
	s.Id = w.node(name)
	return w.commit(&api.Command{Kind: &api.Command_SetNode{SetNode: s}})
}

// node returns the id of the node of that name.
func (w *World) node(name string) string {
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

// Has reports whether a node of that name is in the cluster, and whether it is disconnected.
func (w *World) Has(name string) (known, down bool) {
	a := w.agents[w.node(name)]
	return a != nil, a != nil && a.down
}

// Nodes returns the number of nodes.
func (w *World) Nodes() int { return len(w.agents) }

// Running returns how many tasks of each slot actually run, whatever the engine believes.
func (w *World) Running() map[string]int {
	n := map[string]int{}
	for _, a := range w.agents {
		for id, st := range a.local {
			if st.State >= api.TaskState_TASK_STATE_STARTING && !state.Ended(st.State) {
				n[id[:slices.Index([]byte(id), '#')]]++
			}
		}
	}
	return n
}
