package control

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// clusterAfterScaleDown shows the scheduler the cluster as it will be once tasks that were scaled away have ended.
type clusterAfterScaleDown struct {
	loadedCluster
	keeps func(lingering *api.Task) bool // chooses the spare and lingering tasks that still take room
}

func keepingLingering(cluster loadedCluster) clusterAfterScaleDown {
	return clusterAfterScaleDown{loadedCluster: cluster, keeps: func(*api.Task) bool { return true }}
}

func withoutLingering(cluster loadedCluster) clusterAfterScaleDown {
	return clusterAfterScaleDown{loadedCluster: cluster, keeps: func(*api.Task) bool { return false }}
}

// isGone reports whether a task's room counts as free.
func (v clusterAfterScaleDown) isGone(t *api.Task) bool {
	if yieldsRoom(t) {
		return !v.keeps(t)
	}
	if !state.IsScaledAway(t) {
		return false
	}
	if t.Drained {
		return true // it only has to stop
	}
	// A task in its default drain soon either ends or lingers. If it lingers, a later pass can end its drain. A task
	// whose playbook asks for a longer drain is never cut short, so it keeps its room until it has drained.
	drain := state.DrainEnd(v.View, t).Sub(t.StopSince.AsTime())
	return drain <= spec.DefaultDrain
}

// TasksOn, LiveOf and LiveByNode hide the tasks that are gone from the scheduler.
func (v clusterAfterScaleDown) TasksOn(node string) []*api.Task {
	return slices.DeleteFunc(v.loadedCluster.TasksOn(node), v.isGone)
}

func (v clusterAfterScaleDown) LiveOf(service, node string) (n int) {
	for _, t := range v.TasksOn(node) {
		if t.ServiceId == service && state.IsReplica(t) {
			n++
		}
	}
	return n
}

func (v clusterAfterScaleDown) LiveByNode(service string) map[string]int {
	live := v.loadedCluster.LiveByNode(service)
	for _, t := range v.TasksOf(service) { // the loaded tasks, which include all that are stopping
		if v.isGone(t) { // only live replicas are scaled away, so it was counted
			live[t.NodeId]--
		}
	}
	return live
}
