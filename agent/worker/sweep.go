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

// sweep starts to remove the cluster's tasks on this node that the engine has not assigned; w.mu is held. It spares
// the tasks that have an actor, and those in assigned, which may be nil.
func (w *Worker) sweep(assigned map[string]bool) {
	ctx := w.ctx
	if ctx == nil || !w.isSynced {
		return
	}
	w.pruning++
	var sweeps sync.WaitGroup
	for _, r := range w.Runtimes { // side by side, so that one that hangs delays no other
		s := &runtimeSweep{w: w, runtime: r, assigned: assigned, listed: make(chan struct{})}
		w.listed[r.Name()] = s.listed
		sweeps.Go(func() { s.run(ctx) })
	}
	w.work.Go(func() {
		sweeps.Wait()
		w.mu.Lock()
		defer w.mu.Unlock()
		// The strays are gone, so their networks can be removed. prune counts itself before the sweep stops counting,
		// so IsEmpty sees no gap between the two.
		w.prune(ctx)
		w.pruning--
	})
}

// runtimeSweep is the part of a sweep for one runtime.
type runtimeSweep struct {
	w        *Worker
	runtime  Runtime
	assigned map[string]bool // by task id
	listed   chan struct{}   // closed once the strays are known; tasks that write to volumes wait for that
}

func (s *runtimeSweep) run(ctx context.Context) {
	found, err := s.runtime.List(ctx)
	// A runtime that is down or slow may have strays that still write, so s.listed stays open meanwhile.
	for task.IsHostFault(err) || errors.Is(err, context.DeadlineExceeded) {
		if s.hasSuccessor() || !wake.Sleep(ctx, retryDelay) {
			return
		}
		found, err = s.runtime.List(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.w.Logger.Warn("cannot list the tasks on this node", "runtime", s.runtime.Name(), "error", err)
	}
	// The scratch tasks of restores and verifications are never assigned, but package scratch removes them itself.
	found = slices.DeleteFunc(found, func(o task.Observed) bool { return task.IsScratch(o.TaskID) })
	s.publish(found, err)
	// All strays stop before any log is archived, which is slow, because other tasks may be waiting for them to stop.
	for _, id := range s.stopStrays(ctx, found) {
		s.archiveAndRemove(ctx, id)
	}
	if err == nil {
		s.forgetVanished(found)
	}
}

// hasSuccessor reports whether a later sweep has begun, or will begin when the runtime's outage ends.
func (s *runtimeSweep) hasSuccessor() bool {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	name := s.runtime.Name()
	return s.w.listed[name] != s.listed || s.w.outages[name].GetError() != ""
}

// publish records the result of the listing, and wakes the tasks that wait for it.
func (s *runtimeSweep) publish(found []task.Observed, listErr error) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	if listErr == nil {
		s.w.found[s.runtime.Name()] = found
	}
	for _, o := range found {
		if o.Phase == task.Running && !s.isAssigned(o.TaskID) {
			s.w.strays[o.TaskID] = s.runtime
		}
	}
	close(s.listed)
}

// isAssigned reports whether a task, or the task of a sidecar, belongs on this node; w.mu is held.
func (s *runtimeSweep) isAssigned(id string) bool {
	main := task.MainID(id)
	return s.assigned[main] || s.w.actors[main] != nil
}

// isStray is checked before each step, because the id may have been assigned during the previous one.
func (s *runtimeSweep) isStray(id string) bool {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	return !s.isAssigned(id)
}

// stopStrays stops the strays among the tasks that were found, and returns the ids of those that have stopped.
func (s *runtimeSweep) stopStrays(ctx context.Context, found []task.Observed) (stopped []string) {
	for _, o := range found {
		if s.isStray(o.TaskID) {
			s.w.Logger.Info("removing a task that is not assigned to this node", "task", o.TaskID)
			if !s.w.stopStray(ctx, s.runtime, o.TaskID) {
				continue // it stays in w.strays, as it may still write
			}
			stopped = append(stopped, o.TaskID)
		}
		s.w.mu.Lock()
		delete(s.w.strays, o.TaskID)
		s.w.mu.Unlock()
	}
	return stopped
}

func (s *runtimeSweep) archiveAndRemove(ctx context.Context, id string) {
	t, _ := s.w.Archive.Expected(id)
	if !s.isStray(id) {
		return
	}
	if !s.w.salvageLog(ctx, ctx, s.runtime, t) {
		return // the agent is shutting down
	}
	if s.isStray(id) {
		s.w.removeStray(ctx, s.runtime, id, t.Key)
	}
}

// forgetVanished stops the archive from expecting the logs of strays that something other than orch has removed.
func (s *runtimeSweep) forgetVanished(found []task.Observed) {
	for _, t := range s.w.Archive.AllExpected() {
		isSameTask := func(o task.Observed) bool { return o.TaskID == t.ID }
		if t.Runtime == s.runtime.Name() && s.isStray(t.ID) && !slices.ContainsFunc(found, isSameTask) {
			s.w.Archive.Forget(t.Key)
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
	w.removeWrittenFiles(r, id)
}
