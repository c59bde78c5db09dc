package worker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// retry is the pause after a runtime has failed.
const retry = time.Second

// run drives the task until it is forgotten or ctx ends.
func (a *actor) run(ctx context.Context) {
	if a.runtime == nil {
		a.fail(fmt.Sprintf("this node has no runtime %q", a.t.Spec.Runtime))
	} else if a.t.Console {
		a.console(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	var attending sync.WaitGroup
	defer attending.Wait()
	defer cancel()
	attending.Go(func() { a.attend(ctx) })
	attending.Go(func() { a.checkRoles(ctx) })
	defer a.watchDeadline()()
	for ctx.Err() == nil {
		var seen task.Observed
		if a.runtime != nil {
			var err error
			if seen, err = a.observe(ctx); ctx.Err() != nil {
				return
			}
			if a.inspected(err); err != nil {
				a.rest(ctx, retry)
				continue
			}
			a.runtimeRecovered()
		}
		if a.isEarlier(seen) {
			a.removeEarlier(ctx)
			a.rest(ctx, retry/10)
			continue
		}
		a.expectLog()
		k, act := a.next(ctx, seen)
		if a.deadline != nil && seen.Phase != task.Running && a.over() {
			a.w.storeDeadline(a.t.ID, nil)
		}
		if seen.Phase != task.Running && a.over() {
			a.wakeSharers()
		}
		switch act.action {
		case task.Rest:
			if !a.ended() || a.sidecars.stop(ctx) { // of a task that the engine has given up
				if seen.Phase == task.Exited {
					a.archiveLog(ctx)
				}
				a.rest(ctx, 0)
			}
		case task.Prepare:
			a.prepare(act.ctx)
		case task.Start:
			a.start(ctx, act.ctx)
		case task.Watch:
			a.watch(act.ctx, seen)
		case task.Stop:
			a.stop(ctx)
		case task.Finish:
			state, text, err := a.result(ctx, k, seen)
			if err != nil {
				a.inspected(err)
				a.rest(ctx, retry)
				break
			}
			if !a.sidecars.stop(ctx) {
				break // the agent ends
			}
			if state == api.TaskState_TASK_STATE_FAILED && seen.Phase == task.Exited {
				a.failed(ctx, text, seen)
			} else {
				a.finish(state, text, seen)
			}
		case task.Remove:
			if !a.sidecars.stop(ctx) || !a.w.rescue(ctx, a.unhurried, a.runtime, a.logged) {
				break // the agent ends
			}
			if err := a.runtime.Remove(ctx, a.t.ID); err != nil {
				a.w.Logger.Warn("cannot remove a task", "task", a.t.ID, "error", err)
				a.rest(ctx, retry)
			}
		case task.Forget:
			if !a.sidecars.remove(ctx) {
				break // the agent ends
			}
			a.w.Archive.Forget(a.logged.Key)
			a.w.mu.Lock()
			a.forgotten = true
			a.w.mu.Unlock()
			a.w.localChanges.Set()
			act.cancel()
			return
		}
		act.cancel()
	}
}

// observe returns the task's state. It only asks the runtime if the last action hasn't returned that.
func (a *actor) observe(ctx context.Context) (task.Observed, error) {
	if seen := a.observed; seen != nil {
		a.observed = nil
		return *seen, nil
	}
	return a.inspect(ctx, inspectTimeout)
}

type step struct {
	action task.Action
	ctx    context.Context // ends when what is desired changes
	cancel context.CancelFunc
}

func (a *actor) next(ctx context.Context, seen task.Observed) (task.Knowledge, step) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.k.Phase = seen.Phase
	a.k.TimedOut = a.k.TimedOut || a.deadline.hasPassed() && seen.Phase != task.Exited
	s := step{action: task.Next(a.k)}
	a.idle = seen.Phase != task.Running && s.action != task.Start
	a.tried = a.tried || s.action == task.Start
	s.ctx, s.cancel = context.WithCancel(ctx)
	a.current = s.cancel
	select { // Next has just considered all changes so far
	case <-a.changes.C():
	default:
	}
	return a.k, s
}

// rest waits for a change, for at most d unless that is 0.
func (a *actor) rest(ctx context.Context, d time.Duration) {
	var timeout <-chan time.Time
	if d > 0 {
		timeout = time.After(d)
	}
	select {
	case <-ctx.Done():
	case <-a.changes.C():
	case <-timeout:
	}
}
