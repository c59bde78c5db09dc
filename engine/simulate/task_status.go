package simulate

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// nextStatus is the state machine of a simulated task. It returns the status that follows st, or nil if the task stays
// as it is. A nil result means the same for stopTask, afterPreparing, afterStarting and afterRunning.
//
// Two things can hold a task back. World.Hold (isHeld) is a delay that a test injects. Task.Hold is the engine's order
// to prepare a task, but not to start it yet, as while its predecessor still runs.
func (a *agent) nextStatus(w *World, v state.View, t *api.Task, st *api.TaskStatus) *api.TaskStatus {
	if state.Ended(st.State) {
		return nil
	}
	if w.isDueToStop(t) {
		return w.stopTask(t, st)
	}
	if st.StartedAt != nil && st.Revision != t.Revision.GetId() { // it reloads its secrets and configs
		st = proto.CloneOf(st)
		st.Revision, st.RevisionSince = t.Revision.GetId(), timestamppb.New(w.Now)
		return st
	}
	if next, decided := w.fate(t).override(w, st); decided {
		return next
	}

	task := v.Version(t.ServiceId, t.Version).GetTask()
	image := task.GetImage()
	switch st.State {
	case api.TaskState_TASK_STATE_ASSIGNED:
		if w.isHeld(t.Id, api.TaskState_TASK_STATE_PREPARING) {
			return nil
		}
		return w.proceed(st, api.TaskState_TASK_STATE_PREPARING, image)
	case api.TaskState_TASK_STATE_PREPARING:
		return a.afterPreparing(w, v, t, task, st)
	case api.TaskState_TASK_STATE_STARTING:
		return w.afterStarting(t, st, image)
	case api.TaskState_TASK_STATE_RUNNING:
		return w.afterRunning(t, st, image)
	}
	return nil
}

// isDueToStop reports whether a task should stop and needn't wait for its requests to drain.
func (w *World) isDueToStop(t *api.Task) bool {
	if t.Desired != api.TaskDesired_TASK_DESIRED_STOP {
		return false
	}
	// Only tests that set World.Followed simulate nodes that are slow to stop sending requests to a task.
	drainsAtOnce := w.Followed == nil
	return t.Drained || drainsAtOnce
}

// stopTask stops a task at once, unless a Hold keeps it in STOPPING.
func (w *World) stopTask(t *api.Task, st *api.TaskStatus) *api.TaskStatus {
	if !w.isHeld(t.Id, api.TaskState_TASK_STATE_STOPPED) {
		return w.withState(st, api.TaskState_TASK_STATE_STOPPED, "")
	}
	if st.State == api.TaskState_TASK_STATE_STOPPING {
		return nil
	}
	return w.withState(st, api.TaskState_TASK_STATE_STOPPING, "")
}

// afterPreparing starts a task with its volumes. If something prevents that, it reports the reason once.
func (a *agent) afterPreparing(
	w *World, v state.View, t *api.Task, task *api.TaskSpec, st *api.TaskStatus,
) *api.TaskStatus {
	if fault := w.faults[a.node]; fault != "" {
		if st.HostFaultSince != nil {
			return nil
		}
		st = proto.CloneOf(st)
		st.HostFaultSince, st.Message = timestamppb.New(w.Now), fault
		return st
	}
	if st.HostFaultSince != nil { // the host has been repaired; that is reported with the next change below
		st = proto.CloneOf(st)
		st.HostFaultSince, st.Message = nil, ""
	}

	mounts, refusal := a.admit(w, v, t, task)
	if refusal != "" {
		if st.Message == refusal {
			return nil
		}
		st = proto.CloneOf(st)
		st.Message, st.PreparedAt = refusal, nil // the engine must no longer count on it to start
		return st
	}
	if w.isHeld(t.Id, api.TaskState_TASK_STATE_STARTING) {
		return nil
	}
	if t.Hold { // the engine wants the task prepared, but not started yet
		if st.PreparedAt != nil {
			return nil
		}
		st = proto.CloneOf(st)
		st.PreparedAt, st.Message = timestamppb.New(w.Now), ""
		return st
	}
	a.mount(w, t, mounts)
	return w.proceed(st, api.TaskState_TASK_STATE_STARTING, task.GetImage())
}

// afterStarting makes a task ready, or fails it if its image is broken.
func (w *World) afterStarting(t *api.Task, st *api.TaskStatus, image string) *api.TaskStatus {
	if t.Console != nil {
		return nil // a console is never ready
	}
	if w.isHeld(t.Id, api.TaskState_TASK_STATE_RUNNING) {
		return nil
	}
	if w.broken[image].failsAtStart() {
		return w.failBroken(t, st, image)
	}
	return w.proceed(st, api.TaskState_TASK_STATE_RUNNING, image)
}

// afterRunning ends a task that belongs to a job, or whose broken image is due to fail.
func (w *World) afterRunning(t *api.Task, st *api.TaskStatus, image string) *api.TaskStatus {
	if w.JobsEnd && t.Run > 0 { // only the tasks of jobs belong to a run
		return w.withState(st, api.TaskState_TASK_STATE_COMPLETE, "exited with code 0")
	}
	if b := w.broken[image]; b.failsLater() && w.hasElapsed(b.after, st.ReadySince) {
		return w.failBroken(t, st, image)
	}
	return nil
}

// hasElapsed reports whether at least d has passed since a time.
func (w *World) hasElapsed(d time.Duration, since *timestamppb.Timestamp) bool {
	return !w.Now.Before(since.AsTime().Add(d))
}

// proceed returns a copy of st in a state on the way to RUNNING, with the health check that its image declares.
func (w *World) proceed(st *api.TaskStatus, next api.TaskState, image string) *api.TaskStatus {
	st = w.withState(st, next, "")
	st.ImageHealth = w.ImageHealth[image]
	return st
}

// withState returns a copy of st in another state since now.
func (w *World) withState(st *api.TaskStatus, s api.TaskState, message string) *api.TaskStatus {
	st = proto.CloneOf(st)
	now := timestamppb.New(w.Now)
	st.State, st.StateSince = s, now
	st.Message = message
	st.Ready, st.Slow = false, false
	switch s {
	case api.TaskState_TASK_STATE_STARTING:
		st.StartedAt = now
	case api.TaskState_TASK_STATE_RUNNING:
		st.Ready, st.ReadySince = true, now
	case api.TaskState_TASK_STATE_FAILED:
		st.ExitCode = 1
	}
	if s != api.TaskState_TASK_STATE_RUNNING {
		st.Roles = nil
	}
	return st
}

// notReady returns a copy of st that isn't ready, for the reason in message.
func notReady(st *api.TaskStatus, message string) *api.TaskStatus {
	st = proto.CloneOf(st)
	st.Ready, st.Slow = false, false
	st.Message = message
	return st
}

// turnNotReady is like notReady, but returns nil if st says so already.
func turnNotReady(st *api.TaskStatus, message string) *api.TaskStatus {
	if st.Message == message && !st.Ready {
		return nil
	}
	return notReady(st, message)
}

// hasProcess reports whether a task in this state has been started, and hasn't ended.
func hasProcess(s api.TaskState) bool {
	return s >= api.TaskState_TASK_STATE_STARTING && !state.Ended(s)
}
