package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"orch/agent/task"
)

// Inspect returns the state of a task.
func (r *Runtime) Inspect(_ context.Context, id string) (task.Observed, error) {
	return r.observe(id), nil
}

func (r *Runtime) observe(id string) task.Observed {
	dir := r.dir(id)
	var l launch
	if load(dir, launchFile, &l) != nil {
		return task.Observed{TaskID: id, Phase: task.Absent}
	}
	o := task.Observed{TaskID: id, Version: l.Version, Phase: task.Created}
	var st state
	if load(dir, stateFile, &st) != nil {
		return o
	}
	o.StartedAt = st.StartedAt
	o.RuntimeID = strconv.Itoa(st.Child.PID)
	// The processes are checked before the exit file is read. The shim writes that file before it ends, so in the other
	// order, a task that ends in between would look as if its shim had been killed.
	isAlive := st.Child.PID != 0 && (st.Child.isAlive() || st.Shim.isAlive())
	var e ending
	if load(dir, exitFile, &e) == nil {
		return withEnding(o, e)
	}
	if isAlive {
		o.Phase = task.Running
		o.Address = "127.0.0.1"
		o.Processes = task.Processes{PID: st.Child.PID, Cgroup: l.Cgroup.Name, Reaper: st.Shim.PID}
		return o
	}
	if st.Child.PID == 0 { // no shim has started the command yet
		o.RuntimeID = ""
		return o
	}
	e = ending{Code: -1, Error: "its supervisor was killed, so its exit code is unknown", At: time.Now()}
	if err := save(dir, exitFile, e); err != nil {
		r.cfg.Logger.Warn("cannot record the end of a task", "task", id, "error", err)
	}
	return withEnding(o, e)
}

func withEnding(o task.Observed, e ending) task.Observed {
	o.Phase = task.Exited
	o.ExitCode = e.Code
	o.Error = e.Error
	o.EndedAt = e.At
	o.OutlastedGrace = e.OutlastedGrace
	return o
}

// Wait returns the state of a task once it isn't running. It blocks no thread.
func (r *Runtime) Wait(ctx context.Context, id string) (task.Observed, error) {
	for {
		o := r.observe(id)
		if o.Phase != task.Running {
			return o, nil
		}
		var st state
		err := load(r.dir(id), stateFile, &st)
		if errors.Is(err, os.ErrNotExist) {
			continue // the task has just been removed
		}
		if err != nil {
			return task.Observed{}, err
		}
		// The shim normally outlives the command. But if it was killed, the command may still run.
		for _, p := range []process{st.Shim, st.Child} {
			if err := p.await(ctx); err != nil {
				return task.Observed{}, err
			}
		}
	}
}

// List returns the state of all tasks that have a folder.
func (r *Runtime) List(context.Context) ([]task.Observed, error) {
	entries, err := os.ReadDir(filepath.Join(r.cfg.Dir, "tasks"))
	if err != nil {
		return nil, fmt.Errorf("cannot list tasks: %w", err)
	}
	var all []task.Observed
	for _, e := range entries {
		var l launch
		if load(filepath.Join(r.cfg.Dir, "tasks", e.Name()), launchFile, &l) != nil {
			continue
		}
		if o := r.observe(l.TaskID); o.Phase != task.Absent {
			all = append(all, o)
		}
	}
	return all, nil
}
