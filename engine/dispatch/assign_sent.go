package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/api/resume"
	"orch/engine/state"
)

// An assignment tells an agent to run one task. The first one for a task, say web.1#3, has all that the agent needs:
// the spec with its placeholders filled in, files, networks and volumes. Later ones only have the few fields that can
// change, such as the order to stop. Each session remembers those fields as it has last sent them (sentTasks), and so
// knows which tasks need another assignment.

// sentTasks holds what a session has sent about each task, by task id.
type sentTasks map[string]resume.Task

// mutablePartOf returns the part of a task's assignment that can change, and the time that tells it from an earlier
// task with the same id. Hold has the agent prepare the task without starting it, and Drained lets it carry out a stop.
func mutablePartOf(t *api.Task) resume.Task {
	return resume.Task{
		Created: t.CreatedAt.AsTime().UnixNano(), Desired: t.Desired, Hold: t.Hold, Drained: t.Drained,
		Lost: t.Status.GetState() == api.TaskState_TASK_STATE_LOST, Revision: t.Revision.GetId(),
	}
}

// isReassigned reports whether the node of a task has to be told about its change. Either side may be nil.
func isReassigned(before, after *api.Task) bool {
	if before == nil || after == nil {
		return true
	}
	return before.NodeId != after.NodeId || mutablePartOf(before) != mutablePartOf(after)
}

// withCurrentIDs returns the ids of the tasks that were sent, and of those that a node has now. Some may appear twice.
func (sent sentTasks) withCurrentIDs(v state.View, node string) []string {
	ids := make([]string, 0, len(sent))
	stillOnNode := 0
	for id := range v.TaskIDsOn(node) {
		if _, wasSent := sent[id]; wasSent {
			stillOnNode++
		}
		ids = append(ids, id)
	}
	// Some of the sent tasks are no longer on the node. update needs their ids to tell the agent that they are gone.
	if stillOnNode < len(sent) {
		ids = slices.AppendSeq(ids, maps.Keys(sent))
	}
	return ids
}

// update returns the assignments that bring the agent of a node up to date with the tasks given by id, and records
// them as sent.
func (sent sentTasks) update(b builder, node string, ids []string) *api.Assignments {
	m := &api.Assignments{}
	slices.Sort(ids)
	for _, id := range ids {
		previous, wasSent := sent[id]
		t := b.view.Task(id)
		if t.GetNodeId() != node { // its row was deleted, or a task on another node has the id now
			if wasSent {
				delete(sent, id)
				m.Removed = append(m.Removed, id)
			}
			continue
		}
		current := mutablePartOf(t)
		if current == previous { // never for an unsent task, for which previous is zero
			continue
		}
		sent[t.Id] = current
		// A new task may reuse an id, and a new revision has other files. Both need the whole assignment.
		if previous.Created == current.Created && previous.Revision == current.Revision {
			m.Tasks = append(m.Tasks, briefAssignment(t))
		} else {
			m.Tasks = append(m.Tasks, b.fullAssignment(t))
		}
	}
	return m
}
