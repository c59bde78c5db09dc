package simulate

import (
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// agent is the fake agent of a node. local holds the real state of its tasks, which is kept while
// the node is disconnected.
type agent struct {
	node     string // id
	host     string // name
	down     bool
	noDocker bool // see DockerHangs
	local    map[string]*api.TaskStatus
	keeper   keeper
	worker   worker
}

// broken is how tasks of an image fail.
type broken struct {
	message string
	after   time.Duration // after they were ready; negative: before
	left    int           // tasks still to fail; negative: all
}

// Hold keeps tasks whose id begins with prefix from reaching the state before.
func (w *World) Hold(prefix string, before api.TaskState) { w.holds[prefix] = before }

// Release ends a Hold.
func (w *World) Release(prefix string) { delete(w.holds, prefix); w.rouseAll() }

// Break makes tasks of an image fail: before they are ready if after is negative, else that long
// after it. n is how many; negative: all.
func (w *World) Break(image, message string, after time.Duration, n int) {
	w.broken[image] = broken{message, after, n}
}

// HostFault makes a node's host keep tasks from starting, until it is called with an empty message.
func (w *World) HostFault(node, message string) { w.faults[w.node(node)] = message }

// Mend ends a Break.
func (w *World) Mend(image string) { delete(w.broken, image); w.rouseAll() }

func (w *World) held(id string, next api.TaskState) bool {
	for prefix, before := range w.holds {
		ends := next > api.TaskState_TASK_STATE_STOPPING && before < api.TaskState_TASK_STATE_STOPPING
		if strings.HasPrefix(id, prefix) && next >= before && !ends {
			return true
		}
	}
	return false
}

// step takes each task one state further, or as far as it gets if the world is Quick, and reports
// it.
func (a *agent) step(w *World) (worked bool, err error) {
	if a.down {
		return false, nil
	}
	if worked, err = a.keep(w); worked || err != nil {
		w.roused[a.node] = true // its tasks come after the next orders
		return worked, err
	}
	if worked, err = a.doRuns(w); worked || err != nil {
		w.roused[a.node] = true
		return worked, err
	}
	v := w.State.View()
	a.stopGivenUp(w, v)
	report := &api.ReportStatus{NodeId: a.node}
	seen := map[string]bool{}
	for _, t := range v.TasksOn(a.node) {
		if !state.Live(t) || w.flawless && !state.Changing(t) {
			continue
		}
		seen[t.Id] = true
		st := a.local[t.Id]
		if st == nil {
			st = proto.CloneOf(t.Status)
			a.local[t.Id] = st
		}
		if a.noDocker && isContainer(v, t) {
			if now := a.withoutDocker(w, t); !proto.Equal(now, t.Status) {
				report.Statuses = append(report.Statuses, proto.CloneOf(now))
			}
			continue
		}
		for next := a.next(w, v, t, st); next != nil; next = a.next(w, v, t, next) {
			a.noteState(w, t.Id, a.local[t.Id].State, next.State)
			a.local[t.Id] = next
			if !w.Quick {
				break
			}
		}
		if now := a.local[t.Id]; !proto.Equal(now, t.Status) {
			report.Statuses = append(report.Statuses, proto.CloneOf(now))
		}
	}
	maps.DeleteFunc(a.local, func(id string, _ *api.TaskStatus) bool { return !seen[id] })
	if len(report.Statuses) == 0 {
		return a.keeper.changed, nil
	}
	_, err = w.Propose(&api.Command{
		Kind: &api.Command_Reports{Reports: &api.Reports{Reports: []*api.ReportStatus{report}}},
	})
	return true, err
}

// stopOverdue stops the tasks whose deadline has passed while the node is cut off. Otherwise the engine does so first.
func (a *agent) stopOverdue(w *World) {
	if !a.down {
		return
	}
	for _, t := range w.State.View().TasksOn(a.node) {
		if t.Deadline != nil && w.Now.After(t.Deadline.AsTime()) {
			w.End(t.Id, "its node stopped it at the job's timeout")
		}
	}
}

// next returns the next status of a task, or nil if it stays as it is.
func (a *agent) next(w *World, v state.View, t *api.Task, st *api.TaskStatus) *api.TaskStatus {
	if state.Ended(st.State) {
		return nil
	}
	if t.Desired == api.TaskDesired_TASK_DESIRED_STOP && (t.Drained || w.Followed == nil) {
		if w.held(t.Id, api.TaskState_TASK_STATE_STOPPED) {
			if st.State == api.TaskState_TASK_STATE_STOPPING {
				return nil
			}
			return w.to(st, api.TaskState_TASK_STATE_STOPPING, "")
		}
		return w.to(st, api.TaskState_TASK_STATE_STOPPED, "")
	}
	if st.StartedAt != nil && st.Revision != t.Revision.GetId() {
		st = proto.CloneOf(st)
		st.Revision, st.RevisionSince = t.Revision.GetId(), timestamppb.New(w.Now)
		return st
	}
	if next, decided := w.fate(t).befalls(w, st); decided {
		return next
	}
	task := v.Version(t.ServiceId, t.Version).GetTask()
	image := task.GetImage()
	b, bad := w.broken[image]
	bad = bad && b.left != 0
	var next api.TaskState
	var mounts []Use
	switch st.State {
	case api.TaskState_TASK_STATE_ASSIGNED:
		next = api.TaskState_TASK_STATE_PREPARING
	case api.TaskState_TASK_STATE_PREPARING:
		if message := w.faults[a.node]; message != "" {
			if st.HostFaultSince != nil {
				return nil
			}
			st = proto.CloneOf(st)
			st.HostFaultSince, st.Message = timestamppb.New(w.Now), message
			return st
		}
		if st.HostFaultSince != nil {
			st = proto.CloneOf(st)
			st.HostFaultSince, st.Message = nil, ""
		}
		var refusal string
		if mounts, refusal = a.admit(w, v, t, task); refusal != "" {
			if st.Message == refusal {
				return nil
			}
			st = proto.CloneOf(st)
			st.Message, st.PreparedAt = refusal, nil
			return st
		}
		if t.Hold {
			if st.PreparedAt != nil || w.held(t.Id, api.TaskState_TASK_STATE_STARTING) {
				return nil
			}
			st = proto.CloneOf(st)
			st.PreparedAt, st.Message = timestamppb.New(w.Now), ""
			return st
		}
		next = api.TaskState_TASK_STATE_STARTING
	case api.TaskState_TASK_STATE_STARTING:
		if t.Console != nil { // it is never ready
			return nil
		}
		next = api.TaskState_TASK_STATE_RUNNING
		if bad && b.after < 0 && !w.held(t.Id, next) {
			w.spend(image)
			return w.to(st, api.TaskState_TASK_STATE_FAILED, w.fate(t).Output+b.message)
		}
	case api.TaskState_TASK_STATE_RUNNING:
		if w.JobsEnd && t.Run > 0 {
			return w.to(st, api.TaskState_TASK_STATE_COMPLETE, "exited with code 0")
		}
		if bad && b.after >= 0 && !w.Now.Before(st.ReadySince.AsTime().Add(b.after)) {
			w.spend(image)
			return w.to(st, api.TaskState_TASK_STATE_FAILED, w.fate(t).Output+b.message)
		}
		return nil
	default:
		return nil
	}
	if w.held(t.Id, next) {
		return nil
	}
	a.mount(w, t, mounts)
	st = w.to(st, next, "")
	st.ImageHealth = w.ImageHealth[image]
	return st
}

func (w *World) spend(image string) {
	b := w.broken[image]
	b.left--
	w.broken[image] = b
}

// wake returns when a task of the node will fail, or zero.
func (a *agent) wake(w *World) (at time.Time) {
	if a.down || w.Fate == nil && len(w.broken) == 0 {
		return at
	}
	v := w.State.View()
	for id, st := range a.local {
		t := v.Task(id)
		if due := w.fate(t).due(st); due.After(w.Now) {
			at = span.Earlier(at, due)
		}
		b, ok := w.broken[v.Version(t.GetServiceId(), t.GetVersion()).GetTask().GetImage()]
		if !ok || b.after < 0 || b.left == 0 || st.ReadySince == nil {
			continue
		}
		at = span.Earlier(at, st.ReadySince.AsTime().Add(b.after))
	}
	return at
}

// to returns a copy of st in another state since now.
func (w *World) to(st *api.TaskStatus, s api.TaskState, message string) *api.TaskStatus {
	st = proto.CloneOf(st)
	now := timestamppb.New(w.Now)
	st.State, st.StateSince, st.Message, st.Ready, st.Slow = s, now, message, false, false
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

// End ends a running task: completed with an empty message, else failed. It reports whether there
// is such a task.
func (w *World) End(task, message string) bool {
	return w.change(task, func(st *api.TaskStatus) *api.TaskStatus {
		if message == "" {
			return w.to(st, api.TaskState_TASK_STATE_COMPLETE, "exited with code 0")
		}
		return w.to(st, api.TaskState_TASK_STATE_FAILED, message)
	})
}

// SetReady makes a task healthy or unhealthy. It reports whether there is such a task.
func (w *World) SetReady(task string, ready bool) bool {
	return w.change(task, func(st *api.TaskStatus) *api.TaskStatus {
		if ready {
			return w.to(st, api.TaskState_TASK_STATE_RUNNING, "")
		}
		st = proto.CloneOf(st)
		st.Ready, st.Slow, st.Message = false, false, "GET / answered 503"
		return st
	})
}

// SetSlow makes the health check of a running task time out, until SetReady. It reports whether there is such a task.
func (w *World) SetSlow(task string) (isRunning bool) {
	w.change(task, func(st *api.TaskStatus) *api.TaskStatus {
		if isRunning = st.State == api.TaskState_TASK_STATE_RUNNING; isRunning {
			st = proto.CloneOf(st)
			st.Ready, st.Slow, st.Message = false, true, "health check failed: GET /: no answer in time"
		}
		return st
	})
	return isRunning
}

func (w *World) change(task string, f func(*api.TaskStatus) *api.TaskStatus) bool {
	for _, a := range w.agents {
		if st := a.local[task]; st != nil && !state.Ended(st.State) {
			a.local[task] = f(st)
			a.noteState(w, task, st.State, a.local[task].State)
			w.roused[a.node] = true
			return true
		}
	}
	return false
}
