package operation

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// What an operation needs to know about its tasks. Package reconcile prepares, stops and starts them, by the step:
//
//  1. In prepare, each running task gets a successor on the target. That is held: its node pulls the image, but doesn't
//     start it. Task.Operation marks it.
//  2. In stop, the old tasks stop. The operation only enters this step once reasonNotToStop returns nil.
//  3. The commit lets the successors start.
//
// Jobs get no successors, and are waited for instead.

const (
	defaultStopGrace = 10 * time.Second // of both runtimes
	// stopMargin is added to the time that tasks may take to stop: nodes have to hear of it, and to report.
	stopMargin = 30 * time.Second
)

// tasks returns the tasks of the operation's slots that match.
func (r *runner) tasks(matches func(*api.Task) bool) (all []*api.Task) {
	for _, slot := range r.op.Slots {
		for _, t := range r.view.TasksIn(slot) {
			if matches(t) {
				all = append(all, t)
			}
		}
	}
	return all
}

// runningTasks returns the tasks that the operation interrupts.
func (r *runner) runningTasks() []*api.Task {
	return r.tasks(func(t *api.Task) bool { return state.Runs(t) && !r.isJob(t) })
}

func (r *runner) isJob(t *api.Task) bool {
	return r.view.Service(t.ServiceId).GetSpec().GetMode() == api.ModeJob
}

// newlyLostTask returns which task was lost during the operation, or nil. It counts as ended, but could write after the
// last pass. One that was lost earlier only delays the operation; see reasonNotToStop.
func (r *runner) newlyLostTask() *api.Phrase {
	for _, t := range r.lostTasks() {
		if !t.Status.StateSince.AsTime().Before(r.op.StartedAt.AsTime()) {
			return phrase.MayStillRun(t.Id)
		}
	}
	return nil
}

// lostTasks returns the tasks that may still write to the data that is being copied, as no agent has confirmed their
// end. A standby task is a successor that was never allowed to start.
//
// Only moves and backups read the old data, and they have a single source.
func (r *runner) lostTasks() []*api.Task {
	if !r.readsOldData() {
		return nil // they can only write to the generation that is being replaced
	}
	return r.tasks(func(t *api.Task) bool {
		return t.Status.GetState() == api.TaskState_TASK_STATE_LOST && t.NodeId == r.op.Source && !state.IsStandby(t)
	})
}

// reasonNotToStop returns what has to end or to become ready before the tasks are stopped, or nil.
func (r *runner) reasonNotToStop() *api.Phrase {
	jobs := r.tasks(func(t *api.Task) bool { return isLiveOnNode(t) && r.isJob(t) })
	if len(jobs) > 0 {
		return phrase.AwaitsJob(jobs[0].Id)
	}
	if len(r.op.Pauses) > 0 { // any job may be writing to the database
		if jobs := runningJobs(r.view, r.rows[0].Stack()); len(jobs) > 0 {
			return phrase.WithAdvice(phrase.AwaitsJob(jobs[0].Id), phrase.CancelJobHint(jobs[0].ServiceId))
		}
	}
	// A release of other services may go on beside a move or an import, and its migration must not lose its database.
	if r.op.Kind == api.OperationMove || r.op.Kind == api.OperationImport {
		if job := runningReleaseJob(r.view, r.rows[0].Stack()); job != nil && len(r.runningTasks()) > 0 {
			return phrase.AwaitsJob(job.Id)
		}
	}
	// An agent that is back stops the tasks that were given up, but can't report that any more. So it gets time for it.
	for _, t := range r.lostTasks() {
		backSince := r.view.Node(r.op.Source).StatusSince.AsTime() // advance has checked that the source is up
		if !r.reachedOrWake(backSince.Add(r.stopTime(t) + stopMargin)) {
			return phrase.AwaitsLostTask(t.Id)
		}
	}
	if why := r.awaitsRuntime(); why != nil {
		return why
	}
	return r.awaitsPeers()
}

// isLiveOnNode reports whether a task has been placed, and hasn't ended.
func isLiveOnNode(t *api.Task) bool { return state.Live(t) && t.NodeId != "" }

// awaitsRuntime returns a wait if a task serves on a node whose runtime couldn't start it again, as it has to after a
// backup or a failed move. Otherwise it returns nil.
func (r *runner) awaitsRuntime() *api.Phrase {
	if !r.readsOldData() || r.op.Forced {
		return nil
	}
	for _, t := range r.tasks(state.Serving) {
		node := r.view.Node(t.NodeId)
		runtime := r.view.Version(t.ServiceId, t.Version).GetTask().GetRuntime()
		problem := spec.RuntimeError(node, runtime)
		if problem == "" {
			continue
		}
		wait := phrase.WouldStayDown(t.Id, node.Name, problem)
		if r.op.Kind == api.OperationMove {
			return phrase.ForcedMove(r.commandArgument(), r.targetName(), wait) // it adds how to move anyway
		}
		return wait
	}
	return nil
}

// stopBlockedJobs stops the tasks of jobs that wait on their node for the missing data, and so would never end. The
// operation that brings the data back would otherwise wait for them in turn.
func (r *runner) stopBlockedJobs() {
	for _, t := range r.tasks(func(t *api.Task) bool { return state.Wanted(t) && r.isJob(t) }) {
		if place.Blocked(r.view, r.view.Service(t.ServiceId), t) != nil {
			r.changeTask(&api.TaskChange{
				Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP,
				StopReasonPhrase: phrase.StopsForCopy(r.kind.Noun, r.rows[0].Id),
			})
		}
	}
}

// stopTime returns how long a task may take to drain and stop.
func (r *runner) stopTime(t *api.Task) time.Duration {
	task := r.view.Version(t.ServiceId, t.Version).GetTask()
	grace := defaultStopGrace
	if task.GetStopGrace() != nil {
		grace = task.StopGrace.AsDuration()
	}
	return task.GetDrain().AsDuration() + grace
}

// enterStop enters the step in which tasks stop, with the deadline at which they start again whatever happens.
// lastPass is how long the last pass is expected to take.
func (r *runner) enterStop(lastPass time.Duration) {
	// The last pass shares this deadline, and gets twice the time that is expected or allowed.
	timeout := stopMargin + 2*max(lastPass, r.op.MaxStop.AsDuration())
	// The tasks of a service stop together, but services may stop one after the other.
	running := slices.Concat(r.runningTasks(), tasksOf(r.view, r.op.Pauses, state.Runs))
	counted := map[string]bool{}
	for _, t := range running {
		if !counted[t.ServiceId] {
			counted[t.ServiceId] = true
			timeout += r.stopTime(t)
		}
	}
	r.enter(api.VolumeStop, timeout)
	// StoppedAt marks the start of the downtime, so it stays unset if no task has to stop.
	if len(running) > 0 {
		r.update(func(op *api.VolumeOperation) { op.StoppedAt = r.timestamp() })
	}
}

// haveTasksStopped reports whether nothing can write to the volumes any more.
func (r *runner) haveTasksStopped() bool {
	if !havePausedTasksStopped(r.view, r.op.Pauses) {
		return false
	}
	for _, t := range r.tasks(isActive) {
		isQueuedJob := t.NodeId == "" && r.isJob(t) // it gets no node while the tasks are stopped
		if !isQueuedJob {
			return false
		}
	}
	// Slots that are no longer wanted don't take part, but their tasks may still be stopping.
	for _, node := range r.sources() { // the restore of a stack has several
		if slices.ContainsFunc(r.view.TasksOn(node), r.stillUsesData) {
			return false
		}
	}
	return true
}

// isActive reports whether a task hasn't ended, and isn't a successor that is still held.
func isActive(t *api.Task) bool { return state.Live(t) && !state.IsStandby(t) }

// stillUsesData reports whether the operation has to wait for the end of a task, whichever slot it is in.
func (r *runner) stillUsesData(t *api.Task) bool {
	if !isActive(t) {
		return false
	}
	// HaltingVolume returns a row that the task mounts, and whose operation has its tasks stopped.
	if mounted := r.view.HaltingVolume(t); mounted.GetOperation().GetId() != r.op.Id {
		return false // it mounts none of the operation's rows
	}
	if r.isBackup() {
		return writes(r.view, t, r.rows[0]) // a backup has one row, whose readers keep running
	}
	return true
}
