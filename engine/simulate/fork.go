package simulate

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// From returns a world that is a copy of a cluster. Its disks are as the rows of volumes say.
func From(v state.View, now time.Time) *World {
	w := fork(v, now)
	for _, t := range v.Tasks() {
		if a := w.agents[t.NodeId]; a != nil && state.Live(t) {
			a.actual[t.Id] = proto.CloneOf(t.Status)
		}
	}
	w.giveAllTurns() // each agent has yet to look at its tasks
	return w
}

// fork returns a world with the state of a cluster, and an agent for each node that knows no task yet.
func fork(v state.View, now time.Time) *World {
	w := empty(now)
	w.State = v.Fork()
	w.index = v.Index()
	w.origin = &v
	w.hasHadVolumes = len(v.Volumes()) > 0
	for _, n := range v.Nodes() {
		w.agents[n.Id] = &agent{
			nodeID: n.Id, host: n.Name, actual: map[string]*api.TaskStatus{},
			isDisconnected: n.Status == api.NodeDown,
		}
		// The node has just joined, and the leader waits for its first report of volumes. A new session sends one.
		if len(n.VolumesUnreported) > 0 {
			w.agents[n.Id].reconnect(w)
		}
	}
	// The simulated agents take over the moves and restores that are in progress.
	for _, row := range v.BusyVolumes() {
		w.outdateOrders(row) // its node and its target fetch their orders
	}
	return w
}
