package worker

import (
	"cmp"
	"context"

	"orch/agent/task"
	"orch/engine/api"
)

// reportEnd reports the final state of a task that no longer runs.
func (a *actor) reportEnd(ctx context.Context, k task.Knowledge, seen task.Observed) {
	state, message, err := a.finalState(ctx, k, seen)
	if err != nil {
		a.setInspectError(err)
		a.sleep(ctx, retryDelay)
		return
	}
	// The report lets the task's replacement start, which may need the ports and volumes that the sidecars use.
	if !a.sidecars.stop(ctx) {
		return // the agent is shutting down
	}
	if seen.Phase == task.Exited {
		_ = a.saveWrittenFiles() // what it has written as it ended; after a reboot, there is nothing to save
	}
	if state == api.TaskState_TASK_STATE_FAILED && a.hasEndedInCrash(ctx, seen) {
		a.finish(state, "ended when its host or runtime crashed", seen) // its last output wouldn't explain that
		return
	}
	if state == api.TaskState_TASK_STATE_FAILED && seen.Phase == task.Exited {
		a.failWithOutput(ctx, message, seen)
		return
	}
	if state == api.TaskState_TASK_STATE_STOPPED {
		a.reportStopped(seen)
		return
	}
	a.finish(state, message, seen)
}

// reportStopped reports the end of a task that the engine wanted to stop, and whether it or a sidecar was killed.
func (a *actor) reportStopped(seen task.Observed) {
	a.update(func(s *api.TaskStatus) {
		whyKilled := ""
		if s.State == api.TaskState_TASK_STATE_STOPPING { // otherwise it has ended before it got the signal
			whyKilled = task.ExplainKill(a.t.Spec, s.StateSince.AsTime(), seen)
		}
		whyKilled = cmp.Or(whyKilled, a.sidecars.whyKilled())
		s.State = api.TaskState_TASK_STATE_STOPPED
		s.Ready = false
		s.Message = whyKilled
		s.IgnoredStopSignal = whyKilled != ""
		s.ExitCode = seen.Code()
	})
}

// finalState returns the final state of an ended task, and its message. A server exits with code 0 when Docker or the
// host shuts down, too. That has to count as a failure, or restart("on-failure") would never bring it back.
func (a *actor) finalState(ctx context.Context, k task.Knowledge, seen task.Observed) (api.TaskState, string, error) {
	state, text := task.End(k, seen)
	if state != api.TaskState_TASK_STATE_COMPLETE || a.t.Job {
		return state, text, nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	started, err := a.runtime.Started(ctx)
	// A task that has ended before the runtime's latest start is taken to have ended because of its shutdown.
	if seen.EndedAt.Before(started) {
		return api.TaskState_TASK_STATE_FAILED, text + " when its host or runtime shut down", err
	}
	return state, text, err
}

// lostExitCode is what a starting Docker records for the containers that it finds dead (restore in moby's
// daemon/daemon.go).
const lostExitCode = 255

// hasEndedInCrash reports whether it is known that a task has died with its host or runtime.
func (a *actor) hasEndedInCrash(ctx context.Context, seen task.Observed) bool {
	if seen.Phase != task.Exited || seen.ExitCode != lostExitCode {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	started, err := a.runtime.Started(ctx)
	return err == nil && seen.EndedAt.Before(started)
}

// stop makes one attempt to stop the task. Its end is reported once the runtime has observed it.
func (a *actor) stop(ctx context.Context) {
	a.update(func(s *api.TaskStatus) {
		s.State = api.TaskState_TASK_STATE_STOPPING
		s.Ready = false
		s.Message = ""
	})
	if err := a.thawAndStop(ctx); err != nil && ctx.Err() == nil {
		a.setMessage("cannot stop it: " + err.Error())
		a.sleep(ctx, retryDelay)
	}
}

// removeFromRuntime makes one attempt to delete the ended task. Its log is deleted with it, and so is archived first.
func (a *actor) removeFromRuntime(ctx context.Context) {
	if !a.sidecars.stop(ctx) || !a.w.salvageLog(ctx, a.unhurried, a.runtime, a.logged) {
		return // the agent is shutting down
	}
	if err := a.runtime.Remove(ctx, a.t.ID); err != nil {
		a.w.Logger.Warn("cannot remove a task", "task", a.t.ID, "error", err)
		a.sleep(ctx, retryDelay)
	}
}

// forget removes the sidecars of a task that the runtime no longer has, and marks the actor for deletion. It returns
// false if ctx ends first.
func (a *actor) forget(ctx context.Context) bool {
	if !a.sidecars.remove(ctx) {
		return false
	}
	a.w.Archive.Forget(a.logged.Key)
	a.w.mu.Lock()
	a.forgotten = true
	a.w.mu.Unlock()
	a.w.removeWrittenFiles(a.runtime, a.t.ID)
	a.w.localChanges.Set()
	return true
}
