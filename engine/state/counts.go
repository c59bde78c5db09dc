package state

import (
	"iter"

	"orch/engine/api"
	"orch/engine/state/rows"
)

// Counts of tasks, so that placement needn't read the tasks. Package rows updates them with each write. A console adds
// to the load of its node, but doesn't count for its service.
var (
	liveTasksByNode    = countByNode(Live, nil)
	liveTasksByService = countByNode(IsReplica, (*api.Task).GetServiceId)
	changingByNode     = countByNode(Changing, nil)
	nodesByLoad        = rows.NewRanking(schema, nodeTable, liveTasksByNode)

	failuresByVersion = countByNode(func(t *api.Task) bool {
		return t.Status.GetState() == api.TaskState_TASK_STATE_FAILED
	}, versionOf)
	hostFaultsByVersion = countByNode(func(t *api.Task) bool { return t.Status.GetHostFaultSince() != nil }, versionOf)
)

var regularSlots = rows.NewCount(schema, slotTable, func(slot *api.Slot) string {
	if !IsRegular(slot) {
		return ""
	}
	return slot.ServiceId
})

// CountRegular returns the number of a service's regular slots.
func (v View) CountRegular(service string) int { return v.db.Count(regularSlots, service) }

func versionOf(t *api.Task) string { return VersionID(t.ServiceId, t.Version) }

// countByNode declares a count of the placed tasks for which counts is true. Its keys are "GROUP NODE", or only the
// id of the node if group is nil.
func countByNode(counts func(*api.Task) bool, group func(*api.Task) string) *rows.Count {
	return rows.NewCount(schema, taskTable, func(t *api.Task) string {
		if t.NodeId == "" || !counts(t) {
			return ""
		}
		if group == nil {
			return t.NodeId
		}
		return group(t) + " " + t.NodeId
	})
}

// LiveOn returns the number of a node's tasks that haven't ended.
func (v View) LiveOn(node string) int { return v.db.Count(liveTasksByNode, node) }

// NodesByLoad returns the ids of all nodes, in ascending order of LiveOn and then of id.
func (v View) NodesByLoad() iter.Seq[string] { return v.db.Ranked(nodesByLoad) }

// LiveByNode returns the numbers of a service's tasks that haven't ended, by node id. The caller may change the map.
func (v View) LiveByNode(service string) map[string]int {
	return v.db.Counts(liveTasksByService, service+" ")
}

// LiveOf is like LiveByNode for one node.
func (v View) LiveOf(service, node string) int {
	return v.db.Count(liveTasksByService, service+" "+node)
}

// SurgeByNode returns how many wanted tasks of a service's surges each node has, by node id. It reads all of the
// service's tasks.
func (v View) SurgeByNode(service string) map[string]int {
	counts := map[string]int{}
	for _, t := range v.TasksOf(service) {
		if Wanted(t) && t.NodeId != "" && SlotRoleOf(v.Slot(t.SlotId)).InSurge() {
			counts[t.NodeId]++
		}
	}
	return counts
}

// FailuresByNode returns two counts of a version's stored tasks, by node id: those that have failed, and those that
// can't start because of a fault of their host.
func (v View) FailuresByNode(service, version string) (failures, hostFaults map[string]int) {
	prefix := VersionID(service, version) + " "
	return v.db.Counts(failuresByVersion, prefix), v.db.Counts(hostFaultsByVersion, prefix)
}

// Changing reports whether a task's status is expected to change: it starts, stops or reloads, or belongs to a job.
func Changing(t *api.Task) bool {
	if !Live(t) {
		return false
	}
	if !Serving(t) {
		return true
	}
	isJob := t.Run > 0
	isReloading := t.Revision.GetId() != t.Status.Revision
	return isJob || isReloading
}

// ChangingByNode returns the numbers of tasks that are Changing, by node id.
func (v View) ChangingByNode() map[string]int { return v.db.Counts(changingByNode, "") }
