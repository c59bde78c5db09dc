package worker

import (
	"context"
	"errors"
	"slices"
	"sync"

	"orch/agent/logs/logarchive"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// sweep removes the cluster's tasks on this node that the engine has not assigned; w.mu is held.
func (w *Worker) sweep(listed map[string]bool) {
	ctx := w.ctx
	if ctx == nil || !w.told {
		return
	}
	w.pruning++
	var sweeps sync.WaitGroup
	for _, r := range w.Runtimes { // side by side, so that one that hangs delays no other
		done := make(chan struct{})
		w.listed[r.Name()] = done
		sweeps.Go(func() { w.sweepRuntime(ctx, r, listed, done) })
	}
	w.work.Go(func() {
		sweeps.Wait()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.prune(ctx)
		w.pruning--
	})
}

// sweepRuntime is the part of sweep for one runtime. It closes done once the strays are known.
func (w *Worker) sweepRuntime(ctx context.Context, r Runtime, listed map[string]bool, done chan<- struct{}) {
	found, err := r.List(ctx)
	for task.HostFault(err) || errors.Is(err, context.DeadlineExceeded) { // there may be strays, so done stays open
		w.mu.Lock()
		// The end of an outage starts a sweep.
		hasSuccessor := w.listed[r.Name()] != done || w.outages[r.Name()].GetError() != ""
		w.mu.Unlock()
		if hasSuccessor || !wake.Sleep(ctx, retry) {
			return
		}
		found, err = r.List(ctx)
	}
	if err != nil && ctx.Err() == nil {
		w.Logger.Warn("cannot list the tasks on this node", "runtime", r.Name(), "error", err)
	}
	found = slices.DeleteFunc(found, func(o task.Observed) bool { return task.IsScratch(o.TaskID) })
	assigned := func(id string) bool { return listed[task.MainID(id)] || w.actors[task.MainID(id)] != nil }
	w.mu.Lock()
	if err == nil {
		w.found[r.Name()] = found
	}
	for _, o := range found {
		if o.Phase == task.Running && !assigned(o.TaskID) {
			w.strays[o.TaskID] = r
		}
	}
	close(done)
	w.mu.Unlock()
	isStray := func(id string) bool { // checked before each step, as the id may be assigned in the meantime
		w.mu.Lock()
		defer w.mu.Unlock()
		return !assigned(id)
	}
	var stopped []string
	for _, o := range found {
		if isStray(o.TaskID) {
			w.Logger.Info("removing a task that is not assigned to this node", "task", o.TaskID)
			if !w.stopStray(ctx, r, o.TaskID) {
				continue
			}
			stopped = append(stopped, o.TaskID)
		}
		w.mu.Lock()
		delete(w.strays, o.TaskID)
		w.mu.Unlock()
	}
	for _, id := range stopped { // only now, because other tasks may wait until all have stopped
		t, _ := w.Archive.Expected(id)
		if isStray(id) && w.rescue(ctx, ctx, r, t) && isStray(id) {
			w.removeStray(ctx, r, id, t.Key)
		}
	}
	for _, t := range w.Archive.AllExpected() {
		isListed := func(o task.Observed) bool { return o.TaskID == t.ID }
		if err == nil && t.Runtime == r.Name() && isStray(t.ID) && !slices.ContainsFunc(found, isListed) {
			w.Archive.Forget(t.Key) // something else has removed it
		}
	}
}

// stopStray stops a task that has no actor, and reports whether it has stopped.
func (w *Worker) stopStray(ctx context.Context, r Runtime, id string) bool {
	err := r.Stop(ctx, &task.Task{ID: id, Cluster: w.Cluster, Spec: &api.TaskSpec{}})
	if err != nil {
		w.Logger.Warn("cannot stop a task", "task", id, "error", err)
	}
	return err == nil
}

// removeStray deletes a stopped task that has no actor. log is zero if the archive doesn't know the task.
func (w *Worker) removeStray(ctx context.Context, r Runtime, id string, log logarchive.Key) {
	if err := r.Remove(ctx, id); err != nil {
		w.Logger.Warn("cannot remove a task", "task", id, "error", err)
		return
	}
	w.Archive.Forget(log)
}
