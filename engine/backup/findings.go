package backup

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Findings is what the caller has looked up for a restore, because the cluster's state doesn't have it.
type Findings struct {
	// Unlisted is the result of target.Unlisted if IsUnlisted holds for the request, and otherwise nil.
	Unlisted *api.Backup
	// Spans has the responses to SpanQueries, oldest first, by the id of the history's volume. A history that hasn't
	// responded has no entry.
	Spans map[string][]*api.HistorySpan
}

// SpanQuery says where to ask a history for its spans.
type SpanQuery struct {
	Volume  string // id of the history's volume
	History spec.History
	Task    *api.Task
}

// SpanQueries returns a query for each history that a request may replay, and that has a task to respond.
func SpanQueries(v state.View, r *api.RestoreVolumeRequest) (all []SpanQuery) {
	if !r.Recover && !isPointInTime(r) {
		return nil
	}
	stack := api.StackOfSubject(r.Volume)
	for _, h := range spec.Histories(v.ReleaseInForce(stack).GetSpec()) {
		db := loadSubject(v, api.VolumeID(stack, h.Of)).track("", "")
		isLost := db != nil && db.needsRecovery(v)
		if r.Recover && !isLost {
			continue
		}
		id := api.VolumeID(stack, h.Volume)
		if task := loadSubject(v, id).track("", "").runningTask(v, h.Service); task != nil {
			all = append(all, SpanQuery{Volume: id, History: h, Task: task})
		}
	}
	return all
}

// isPointInTime reports whether a request takes a whole stack to a time.
func isPointInTime(r *api.RestoreVolumeRequest) bool { return api.IsStackName(r.Volume) && r.At != nil }

// runningTask returns a task of a service, given by name, that runs on a track's data, or nil. t may be nil.
func (t *track) runningTask(v state.View, service string) *api.Task {
	if t == nil || t.row == nil || t.isAbsent(v) {
		return nil
	}
	return first(t.tasks(v), func(task *api.Task) bool {
		isRunning := task.Status.GetState() == api.TaskState_TASK_STATE_RUNNING
		return isRunning && v.Service(task.ServiceId).GetName() == service
	})
}
