package simulate

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// taskStep is a task whose agent decides on its next status.
type taskStep struct {
	world   *World
	task    *api.Task
	spec    *api.TaskSpec
	current *api.TaskStatus // never modified
}

// nextStatus is the state machine of a simulated task. It returns a new status, or current itself if nothing changes.
func (a *agent) nextStatus(w *World, v state.View, t *api.Task, current *api.TaskStatus) *api.TaskStatus {
	if state.Ended(current.State) {
		return current
	}
	s := taskStep{world: w, task: t, spec: v.Version(t.ServiceId, t.Version).GetTask(), current: current}
	if w.isDueToStop(t) {
		return s.stop()
	}
	if current.StartedAt != nil && current.Revision != t.Revision.GetId() { // it reloads its secrets and configs
		next := proto.CloneOf(current)
		next.Revision, next.RevisionSince = t.Revision.GetId(), timestamppb.New(w.Now)
		return next
	}
	switch current.State {
	case api.TaskState_TASK_STATE_ASSIGNED:
		if w.isHeldByTest(t.Id, api.TaskState_TASK_STATE_PREPARING) {
			return current
		}
		return s.enter(api.TaskState_TASK_STATE_PREPARING)
	case api.TaskState_TASK_STATE_PREPARING:
		return s.afterPreparing(a, v)
	case api.TaskState_TASK_STATE_STARTING:
		return s.afterStarting()
	case api.TaskState_TASK_STATE_RUNNING:
		return s.afterRunning()
	}
	return current
}

// stop stops the task at once, unless a test keeps it in STOPPING.
func (s taskStep) stop() *api.TaskStatus {
	if !s.world.isHeldByTest(s.task.Id, api.TaskState_TASK_STATE_STOPPED) {
		return s.world.withState(s.current, api.TaskState_TASK_STATE_STOPPED, "")
	}
	if s.current.State == api.TaskState_TASK_STATE_STOPPING {
		return s.current
	}
	return s.world.withState(s.current, api.TaskState_TASK_STATE_STOPPING, "")
}

// afterPreparing starts the task with its volumes. If something prevents that, it reports the reason once.
func (s taskStep) afterPreparing(a *agent, v state.View) *api.TaskStatus {
	w := s.world
	if fault := w.hostFaults[a.nodeID]; fault != "" {
		return s.withHostFault(fault)
	}
	mounts := declaredMounts(v, s.task, s.spec)
	if err := a.admit(w, v, s.task, s.spec, mounts); err != nil {
		return s.withRefusal(err.Error())
	}
	if s.task.Hold { // the engine wants it prepared, but not started yet, as while its predecessor still runs
		return s.finishPreparing()
	}
	// The volumes are created first, so a test can hold a task whose volumes exist and have never been written to.
	for i, u := range mounts {
		mounts[i].Copy = a.ensureCopy(w, u, s.spec.Runtime, s.task.Generations[u.ID])
	}
	if w.isHeldByTest(s.task.Id, api.TaskState_TASK_STATE_STARTING) {
		return s.current
	}
	a.mount(w, s.task, mounts)
	next := s.enter(api.TaskState_TASK_STATE_STARTING)
	next.HostFaultSince = nil
	return next
}

func (s taskStep) withHostFault(message string) *api.TaskStatus {
	if s.current.HostFaultSince != nil {
		return s.current
	}
	next := proto.CloneOf(s.current)
	next.HostFaultSince, next.Message = timestamppb.New(s.world.Now), message
	return next
}

// withRefusal returns the status of a task on a working host that has to wait for its data.
func (s taskStep) withRefusal(message string) *api.TaskStatus {
	if s.current.HostFaultSince == nil && s.current.Message == message {
		return s.current
	}
	next := proto.CloneOf(s.current)
	next.HostFaultSince, next.Message = nil, message
	next.PreparedAt = nil // the engine must no longer count on it to start
	return next
}

// finishPreparing reports that the task could start. A test that keeps it from starting stands for a slow pull, and so
// delays this too.
func (s taskStep) finishPreparing() *api.TaskStatus {
	if s.current.PreparedAt != nil || s.world.isHeldByTest(s.task.Id, api.TaskState_TASK_STATE_STARTING) {
		return s.current
	}
	next := proto.CloneOf(s.current)
	next.HostFaultSince, next.Message = nil, ""
	next.PreparedAt = timestamppb.New(s.world.Now)
	return next
}

// afterStarting makes the task ready, unless its fate or its broken image prevents that.
func (s taskStep) afterStarting() *api.TaskStatus {
	w := s.world
	fate := w.fate(s.task)
	isStillStarting := fate.Start > 0 && !w.hasElapsed(fate.Start, s.current.StartedAt)
	switch {
	case fate.Crash != nil && fate.CrashesBeforeReady:
		return w.withState(s.current, api.TaskState_TASK_STATE_FAILED, crashedMessage)
	case fate.NeverReady || isStillStarting:
		return w.ensureNotReady(s.current, startingMessage)
	case s.task.Console != nil:
		return s.current // a console is never ready
	case w.isHeldByTest(s.task.Id, api.TaskState_TASK_STATE_RUNNING):
		return s.current
	case w.brokenImages[s.spec.GetImage()].failsAtStart():
		return w.failBroken(s.task, s.current, s.spec.GetImage())
	}
	return s.enter(api.TaskState_TASK_STATE_RUNNING)
}

// afterRunning lets the task fail or turn unhealthy when that is due, and completes a job's task.
func (s taskStep) afterRunning() *api.TaskStatus {
	w := s.world
	fate := w.fate(s.task)
	broken := w.brokenImages[s.spec.GetImage()]
	isJob := s.task.Run > 0
	switch {
	case fate.Crash != nil && w.hasElapsed(*fate.Crash, s.current.ReadySince):
		return w.withState(s.current, api.TaskState_TASK_STATE_FAILED, crashedMessage)
	case fate.UnhealthyAfter != nil && w.hasElapsed(*fate.UnhealthyAfter, s.current.ReadySince):
		return w.ensureNotReady(s.current, unhealthyMessage)
	case isJob && w.JobsEnd:
		return w.withState(s.current, api.TaskState_TASK_STATE_COMPLETE, "exited with code 0")
	case broken.failsLater() && w.hasElapsed(broken.readyFor, s.current.ReadySince):
		return w.failBroken(s.task, s.current, s.spec.GetImage())
	}
	return s.current
}

// enter returns the status in a state on the way to RUNNING, with the health check that the image declares.
func (s taskStep) enter(to api.TaskState) *api.TaskStatus {
	next := s.world.withState(s.current, to, "")
	next.ImageHealth = s.world.ImageHealth[s.spec.GetImage()]
	return next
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

func (w *World) hasElapsed(d time.Duration, since *timestamppb.Timestamp) bool {
	return !w.Now.Before(since.AsTime().Add(d))
}

// withState returns a copy of st in another state since now.
func (w *World) withState(st *api.TaskStatus, s api.TaskState, message string) *api.TaskStatus {
	st = w.notReady(st, message)
	now := timestamppb.New(w.Now)
	st.State, st.StateSince = s, now
	switch s {
	case api.TaskState_TASK_STATE_STARTING:
		st.StartedAt = now
	case api.TaskState_TASK_STATE_RUNNING:
		st.Ready, st.ReadySince = true, now
		st.UnreadySince = nil
	case api.TaskState_TASK_STATE_FAILED:
		st.ExitCode = 1
	}
	if s != api.TaskState_TASK_STATE_RUNNING {
		st.Roles = nil
	}
	return st
}

// notReady returns a copy of st that isn't ready, for the reason in message.
func (w *World) notReady(st *api.TaskStatus, message string) *api.TaskStatus {
	st = proto.CloneOf(st)
	if st.Ready {
		st.UnreadySince = timestamppb.New(w.Now)
	}
	st.Ready, st.Slow = false, false
	st.Message = message
	return st
}

// ensureNotReady is like notReady, but returns st itself if it says so already.
func (w *World) ensureNotReady(st *api.TaskStatus, message string) *api.TaskStatus {
	if st.Message == message && !st.Ready {
		return st
	}
	return w.notReady(st, message)
}

// hasProcess reports whether a task in this state has been started, and hasn't ended.
func hasProcess(s api.TaskState) bool {
	return s >= api.TaskState_TASK_STATE_STARTING && !state.Ended(s)
}

// Report has the agent of a task add something to its status that the simulation doesn't make up.
func (w *World) Report(id string, add func(*api.TaskStatus)) error {
	node := w.State.View().Task(id).GetNodeId()
	actual := w.agents[node].actual[id]
	add(actual)
	status := proto.CloneOf(actual)
	status.TaskId = id
	return w.commitReports(&api.ReportStatus{NodeId: node, Statuses: []*api.TaskStatus{status}})
}
