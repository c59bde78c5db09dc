package worker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/agent/task"
)

// retryDelay is the wait before the next attempt, as after a runtime has failed.
const retryDelay = time.Second

// run drives the task until it is forgotten or ctx ends.
func (a *actor) run(ctx context.Context) {
	if a.runtime == nil {
		a.fail(fmt.Sprintf("this node has no runtime %q", a.t.Spec.Runtime))
	} else if a.t.Console {
		a.console(ctx)
	}
	// In both of those cases the task has ended, but it still needs the loop below, which waits for its removal.
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	background.Go(func() { a.watchOutages(ctx) })
	background.Go(func() { a.checkRoles(ctx) })
	stopWatching := a.watchDeadline()
	defer stopWatching()
	for ctx.Err() == nil {
		if isForgotten := a.reconcile(ctx); isForgotten {
			return
		}
	}
}

// reconcile observes the task and carries out one action. An action that fails needs no retry of its own, because the
// next call chooses it again.
func (a *actor) reconcile(ctx context.Context) (isForgotten bool) {
	var seen task.Observed
	if a.runtime != nil { // a task without a runtime has failed, and counts as absent until it is removed
		var err error
		seen, err = a.observe(ctx)
		if ctx.Err() != nil {
			return false
		}
		a.setInspectError(err)
		if err != nil {
			a.sleep(ctx, retryDelay)
			return false
		}
		a.clearRuntimeError()
	}
	if a.isEarlier(seen) {
		a.removeEarlier(ctx)
		a.sleep(ctx, retryDelay/10) // a removal that fails must not become a busy loop
		return false
	}
	a.expectLog() // after isEarlier, which reads the record that this replaces
	knowledge, act := a.next(ctx, seen)
	defer act.cancel()
	if seen.Phase != task.Running && a.isOver() {
		if a.deadline != nil {
			a.w.storeDeadline(a.t.ID, nil)
		}
		a.wakeSharers() // the tasks that share a project's volume with it restore their own files there
	}
	// Only the actions that a change of the desired state makes pointless get act.ctx. The others run to their end.
	switch act.action {
	case task.Rest:
		a.awaitChange(ctx, seen)
	case task.Prepare:
		a.prepare(act.ctx)
	case task.Start:
		a.start(ctx, act.ctx)
	case task.Watch:
		a.watch(act.ctx, seen)
	case task.Stop:
		a.stop(ctx)
	case task.Finish:
		a.reportEnd(ctx, knowledge, seen)
	case task.Remove:
		a.removeFromRuntime(ctx)
	case task.Forget:
		return a.forget(ctx)
	}
	return false
}

// awaitChange waits while the task is on hold, or has ended and is still assigned.
func (a *actor) awaitChange(ctx context.Context, seen task.Observed) {
	// A task that the engine has given up ends without reportEnd, so its sidecars may still be running.
	if a.hasEnded() && !a.sidecars.stop(ctx) {
		return // the agent is shutting down
	}
	if seen.Phase == task.Exited {
		a.archiveLog(ctx)
	}
	select {
	case <-ctx.Done():
	case <-a.changes.C():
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

// step is an action that interrupt can cancel.
type step struct {
	action task.Action
	ctx    context.Context // ends when what is desired changes
	cancel context.CancelFunc
}

// next chooses the next action, and returns it with the knowledge that it is based on. The action is registered under
// the same lock, so each change is either considered here or interrupts it.
func (a *actor) next(ctx context.Context, seen task.Observed) (task.Knowledge, step) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.knowledge.Phase = seen.Phase
	if a.deadline.hasPassed() && seen.Phase != task.Exited { // a job that has exited by itself keeps its result
		a.knowledge.TimedOut = true
	}
	s := step{action: task.Next(a.knowledge)}
	a.isKnownStopped = seen.Phase != task.Running && s.action != task.Start
	a.mayHaveStarted = a.mayHaveStarted || s.action == task.Start
	s.ctx, s.cancel = context.WithCancel(ctx)
	a.cancelAction = s.cancel
	select { // Next has just considered all changes so far
	case <-a.changes.C():
	default:
	}
	return a.knowledge, s
}

// sleep waits for d, unless the desired state changes or ctx ends first.
func (a *actor) sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-a.changes.C():
	case <-time.After(d):
	}
}
