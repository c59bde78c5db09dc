package simulate

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// rouse marks the nodes whose tasks or volumes changed.
func (w *World) rouse(deltas []state.Delta) {
	for _, d := range deltas {
		for _, row := range []any{d.Before, d.After} {
			switch row := row.(type) {
			case *api.Task:
				w.roused[row.GetNodeId()], w.electing[row.GetServiceId()] = true, true
			case *api.BackupRun:
				w.roused[row.GetNodeId()] = true
			case *api.Volume:
				w.order(row)
			}
		}
		if before, is := d.Before.(*api.Cluster); is && before != nil && !before.VolumesRecorded {
			for host := range w.disks {
				w.touch(host)
			}
		}
	}
}

// order gives new orders to the nodes that a row concerns.
func (w *World) order(row *api.Volume) {
	w.hasVolumes = true
	for _, id := range []string{row.GetNodeId(), row.GetOperation().GetTarget()} {
		if a := w.agents[id]; a != nil {
			a.keeper.outdated, w.roused[id] = true, true
		}
	}
}

func (w *World) rouseAll() {
	for id := range w.agents {
		w.roused[id] = true
	}
}

// awake returns the nodes whose agents may have something to do, in order. If tasks have fates, or
// are held or broken, these are all nodes, as that depends on more than the state.
func (w *World) awake() []string {
	if w.Fate != nil || len(w.holds)+len(w.broken)+len(w.faults) > 0 {
		return sortedKeys(w.agents)
	}
	if w.hasVolumes {
		for _, row := range w.State.View().BusyVolumes() { // their jobs end with time
			w.roused[row.Operation.Target] = true
		}
		for _, run := range w.State.View().OpenBackupRuns() {
			w.roused[run.NodeId] = true
		}
	}
	return slices.DeleteFunc(sortedKeys(w.roused), func(id string) bool { return w.agents[id] == nil })
}
