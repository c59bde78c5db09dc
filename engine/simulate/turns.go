package simulate

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// Giving every agent a turn after every entry would make large simulations slow. So an agent usually only gets
// one after a change that concerns its node (World.needsTurn). A needless turn only costs time.

// giveTurns gives a turn to the agents whose tasks, backup runs or volumes an entry has changed.
func (w *World) giveTurns(deltas []state.Delta) {
	for _, d := range deltas {
		for _, row := range []any{d.Before, d.After} {
			switch row := row.(type) {
			case *api.Task:
				w.needsTurn[row.GetNodeId()] = true
				w.needsElection[row.GetServiceId()] = true // a role may have lost its holder; see elect
			case *api.BackupRun:
				w.needsTurn[row.GetNodeId()] = true
			case *api.Volume:
				w.hasHadVolumes = true
				w.outdateOrders(row)
			}
		}
		// Agents get no orders until the cluster has recorded its volumes, which this entry may have done.
		if before, ok := d.Before.(*api.Cluster); ok && !before.VolumesRecorded {
			for host := range w.disks {
				w.markDiskChanged(host)
			}
		}
	}
}

// outdateOrders makes the node of a row, and the target of its operation, fetch their orders again.
func (w *World) outdateOrders(row *api.Volume) {
	for _, id := range []string{row.GetNodeId(), row.GetOperation().GetTarget()} {
		if a := w.agents[id]; a != nil {
			a.volumes.needsOrders = true
			w.needsTurn[id] = true
		}
	}
}

func (w *World) giveAllTurns() {
	for id := range w.agents {
		w.needsTurn[id] = true
	}
}

// hasInjectedFaults reports whether any task may change without an entry in the log, as one does that is due to crash.
func (w *World) hasInjectedFaults() bool {
	hasTaskFaults := w.Fate != nil || len(w.holds) > 0 || len(w.brokenImages) > 0
	return hasTaskFaults || len(w.hostFaults) > 0
}

// collectTurns returns the sorted ids of the nodes whose agents take a turn in this round.
func (w *World) collectTurns() []string {
	if w.hasInjectedFaults() {
		return sortedKeys(w.agents)
	}
	// Copying ends with time and not with an entry, so the nodes that do it get a turn in every round.
	if w.hasHadVolumes { // without volumes, no node copies anything
		for _, row := range w.State.View().BusyVolumes() {
			w.needsTurn[row.Operation.Target] = true
		}
		for _, run := range w.State.View().OpenBackupRuns() {
			w.needsTurn[run.NodeId] = true
		}
	}
	// The set also has removed nodes, and "" for tasks that have no node yet.
	return slices.DeleteFunc(sortedKeys(w.needsTurn), func(id string) bool { return w.agents[id] == nil })
}
