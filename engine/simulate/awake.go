package simulate

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// Giving every agent a turn after every entry would make large simulations slow. So an agent is usually idle until it
// is roused (World.roused) by a change that concerns its node. Rousing too many agents only costs time.

// rouse gives a turn to the agents whose tasks, backup runs or volumes an entry has changed.
func (w *World) rouse(deltas []state.Delta) {
	for _, d := range deltas {
		for _, row := range []any{d.Before, d.After} {
			switch row := row.(type) {
			case *api.Task:
				w.roused[row.GetNodeId()] = true
				w.electing[row.GetServiceId()] = true // a role may have lost its holder; see elect
			case *api.BackupRun:
				w.roused[row.GetNodeId()] = true
			case *api.Volume:
				w.outdateOrders(row)
			}
		}
		// Agents get no orders until the cluster has recorded its volumes, which this entry may have done.
		if before, ok := d.Before.(*api.Cluster); ok && before != nil && !before.VolumesRecorded {
			for host := range w.disks {
				w.markDiskChanged(host)
			}
		}
	}
}

// outdateOrders makes the node of a row, and the target of its operation, fetch their orders again.
func (w *World) outdateOrders(row *api.Volume) {
	w.hasVolumes = true // from now on, the leader's loops for volumes run
	for _, id := range []string{row.GetNodeId(), row.GetOperation().GetTarget()} {
		if a := w.agents[id]; a != nil {
			a.keeper.needsOrders = true
			w.roused[id] = true
		}
	}
}

func (w *World) rouseAll() {
	for id := range w.agents {
		w.roused[id] = true
	}
}

// awake returns the sorted ids of the nodes whose agents may have something to do. Once a test has injected faults, it
// returns all nodes, because a task may then change without any entry in the log.
func (w *World) awake() []string {
	hasFaults := len(w.holds) > 0 || len(w.broken) > 0 || len(w.faults) > 0
	if w.Fate != nil || hasFaults {
		return sortedKeys(w.agents)
	}
	// Copying ends with time and not with an entry, so the nodes that do it are roused in every round.
	if w.hasVolumes {
		for _, row := range w.State.View().BusyVolumes() {
			w.roused[row.Operation.Target] = true
		}
		for _, run := range w.State.View().OpenBackupRuns() {
			w.roused[run.NodeId] = true
		}
	}
	// The set also has removed nodes, and "" for tasks that have no node yet.
	return slices.DeleteFunc(sortedKeys(w.roused), func(id string) bool { return w.agents[id] == nil })
}
