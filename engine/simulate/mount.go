package simulate

import (
	"maps"
	"path"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Use is a volume or a folder that a task has mounted.
type Use struct {
	ID       string // as in api.Volume
	Kind     string
	ReadOnly bool
	Shared   bool // the playbook allows several writers
	Copy     *Copy
	name     string // of the volume in its stack, or the path of the folder
}

// declaredMounts returns the volumes and folders of a task, without their copies. It reads the mounts as an agent does,
// so it also has those that the engine doesn't think of as data.
func declaredMounts(v state.View, t *api.Task, task *api.TaskSpec) (all []Use) {
	if len(task.GetMounts()) == 0 {
		return nil
	}
	svc, names := v.Service(t.ServiceId), state.NamesOf(v, t)
	stack := v.StackOf(svc, t.Version)
	for _, m := range task.Mounts {
		name, kind := names.Fill(m.Source), api.VolumeManaged
		switch {
		case m.Type == api.MountBind:
			name, kind = path.Clean(name), api.VolumeFolder
		case m.Type != api.MountVolume:
			continue
		case spec.DeclaredVolume(stack, m.Source).GetExternal(): // it is declared with its placeholders
			kind = api.VolumeExternal
		}
		id := api.VolumeID(svc.GetStack(), name)
		all = append(all, Use{ID: id, Kind: kind, ReadOnly: m.ReadOnly, Shared: m.Shared, name: name})
	}
	return all
}

// mount records that a task starts with its volumes.
func (a *agent) mount(w *World, t *api.Task, all []Use) {
	if len(all) == 0 {
		return
	}
	putInMap(&a.mounts, t.Id, all)
	if w.Witness != nil {
		w.Witness.Started(t, all)
	}
}

// writeAs lets a task write once to all that it may write to.
func (a *agent) writeAs(w *World, task string) {
	for _, u := range a.mounts[task] {
		if !u.ReadOnly {
			w.write(u.Copy, task)
		}
	}
}

// writeOnTransition is called when a task changes its state. The task writes when it gets ready, and again while it
// shuts down, as a database flushes its buffers. So a move that takes its last pass too early loses a write, which
// tests notice. A task that has ended releases its mounts.
func (a *agent) writeOnTransition(w *World, task string, before, after api.TaskState) {
	if a.mounts[task] == nil || before == after {
		return
	}
	const running = api.TaskState_TASK_STATE_RUNNING
	getsReady := after == running
	shutsDown := before == running || before == api.TaskState_TASK_STATE_STOPPING
	if getsReady || shutsDown {
		a.writeAs(w, task)
	}
	if state.Ended(after) {
		delete(a.mounts, task)
		a.volumes.isReportDue = true // a purge may have waited for it
	}
}

// stopGivenUp stops the tasks with data that the engine has given up, before any other task can start on that data.
// This happens when a node returns after the engine has replaced its tasks.
func (a *agent) stopGivenUp(w *World, v state.View) {
	for _, id := range sortedKeys(a.mounts) {
		t, st := v.Task(id), a.actual[id]
		isAssigned := t.GetNodeId() == a.nodeID && state.Live(t)
		// A service that was created again uses the same ids, so what runs here may be older than the task with its id.
		if !isAssigned || st.GetStartedAt().AsTime().Before(t.CreatedAt.AsTime()) {
			a.writeOnTransition(w, id, st.GetState(), api.TaskState_TASK_STATE_STOPPED)
			delete(a.actual, id)
		}
	}
}

// Write lets all tasks that run write once, also those on nodes that are down.
func (w *World) Write() {
	for _, id := range sortedKeys(w.agents) {
		w.agents[id].writeAll(w)
	}
	w.recordHistories()
}

func (a *agent) writeAll(w *World) {
	for _, task := range sortedKeys(a.mounts) {
		if a.actual[task].GetState() == api.TaskState_TASK_STATE_RUNNING {
			a.writeAs(w, task)
		}
	}
}

// Mounted returns what the tasks that really run have mounted, by their ids.
func (w *World) Mounted() map[string][]Use {
	all := map[string][]Use{}
	for _, a := range w.agents {
		maps.Copy(all, a.mounts)
	}
	return all
}
