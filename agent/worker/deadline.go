package worker

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// The engine starts a job's next run elsewhere once the timeout of a task on a silent node has passed
// (engine/control/reconcile/at_most_one.go). So the task has to end then, whether or not an engine says so.

// engineLead is how long after its timeout a task is stopped, so that an engine within reach ends the run first.
const engineLead = 2 * time.Second

// deadline is what an agent without assignments needs in order to stop a task in time.
type deadline struct {
	Task    string        `json:"task"`
	Runtime string        `json:"runtime"`
	At      time.Time     `json:"at"`
	Signal  string        `json:"signal"`
	Grace   time.Duration `json:"grace"`
}

// deadlineOf returns the deadline of an assignment that has just arrived, or nil.
func deadlineOf(as *api.Assignment) *deadline {
	if as.TimeLeft == nil {
		return nil
	}
	return &deadline{
		Task: as.TaskId, Runtime: as.Spec.Runtime, At: time.Now().Add(as.TimeLeft.AsDuration()).Add(engineLead),
		Signal: as.Spec.StopSignal, Grace: as.Spec.StopGrace.AsDuration(),
	}
}

func (d *deadline) hasPassed() bool { return d != nil && !time.Now().Before(d.At) }

// watchDeadline stores the task's deadline, and interrupts the actor when it passes.
func (a *actor) watchDeadline() (stop func()) {
	a.w.storeDeadline(a.t.ID, a.deadline) // nil removes what an earlier task with this id has left
	if a.deadline == nil {
		return func() {}
	}
	timer := time.AfterFunc(time.Until(a.deadline.At), func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.interrupt()
	})
	return func() { timer.Stop() }
}

// storeDeadline replaces the stored deadline of a task, or removes it if d is nil. No task survives a power failure, so
// the file needn't either.
func (w *Worker) storeDeadline(id string, d *deadline) {
	if w.DeadlineDir == "" {
		return
	}
	path := filepath.Join(w.DeadlineDir, url.PathEscape(id)+".json")
	if d == nil {
		_ = os.Remove(path) // most tasks have none
		return
	}
	content, err := json.Marshal(d)
	if err = errors.Join(err, os.MkdirAll(w.DeadlineDir, 0o700)); err == nil {
		err = atomicfile.WriteCache(path, content, 0o600)
	}
	if err != nil {
		w.Logger.Warn("cannot store a task's timeout; after a restart, the agent needs an engine to enforce it",
			"task", id, "error", err)
	}
}

// resumeDeadlines enforces the deadlines that an earlier agent has stored.
func (w *Worker) resumeDeadlines(ctx context.Context) {
	files, _ := os.ReadDir(w.DeadlineDir) // the first deadline creates it
	for _, f := range files {
		var d deadline
		path := filepath.Join(w.DeadlineDir, f.Name())
		content, err := os.ReadFile(path)
		err = errors.Join(err, json.Unmarshal(content, &d))
		if err != nil || w.runtimes[d.Runtime] == nil {
			w.Logger.Warn("discarding an unreadable timeout of a task", "file", path, "error", err)
			_ = os.Remove(path)
			continue
		}
		w.work.Go(func() { w.enforceDeadline(ctx, d) })
	}
}

// enforceDeadline waits for a stored deadline, and then tries to stop its task until that succeeds or ctx ends.
func (w *Worker) enforceDeadline(ctx context.Context, d deadline) {
	wait := time.Until(d.At)
	for wake.Sleep(ctx, wait) {
		if err := w.stopOverdue(ctx, d); err == nil {
			return
		}
		wait = retryDelay
	}
}

// stopOverdue stops a task and its sidecars, unless it has been assigned by now.
func (w *Worker) stopOverdue(ctx context.Context, d deadline) error {
	r := w.runtimes[d.Runtime]
	listing, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	found, listErr := r.List(listing)
	// This comes after the listing, because the assignment may have arrived during a slow one.
	if _, isAssigned := w.status(d.Task); isAssigned {
		return nil // its actor enforces the deadline
	}
	if err := errors.Join(listErr, w.stopParts(ctx, r, d, found)); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.actors[d.Task] == nil { // otherwise the file belongs to that actor
		w.storeDeadline(d.Task, nil)
	}
	return nil
}

// stopParts stops the overdue task and its sidecars all at once, so that they share one grace period.
func (w *Worker) stopParts(ctx context.Context, r Runtime, d deadline, found []task.Observed) (err error) {
	failures := make(chan error)
	stopping := 0
	for _, o := range found {
		if o.Phase != task.Running || task.MainID(o.TaskID) != d.Task {
			continue
		}
		t := &task.Task{ID: o.TaskID, Cluster: w.Cluster, Spec: &api.TaskSpec{StopGrace: durationpb.New(d.Grace)}}
		if t.ID == d.Task {
			t.Spec.StopSignal = d.Signal
		}
		w.Logger.Info("stopping a task that has exceeded its timeout", "task", t.ID)
		stopping++
		go func() { failures <- r.Stop(ctx, t) }()
	}
	for range stopping {
		err = errors.Join(err, <-failures)
	}
	return err
}
