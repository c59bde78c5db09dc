package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

const (
	// consoleTimeout is how long the task of a console and its tunnel wait for each other.
	consoleTimeout = 30 * time.Second
	// consolePoll is how often a tunnel looks for its task.
	consolePoll = 20 * time.Millisecond
	// consoleRemoveTimeout is how long the removal of a console may delay its result, or the end of the agent.
	consoleRemoveTimeout = 15 * time.Second
)

// consoleRequest is the command of a console, with its result.
type consoleRequest struct {
	ctx     context.Context // ends with the tunnel
	command *task.Command
	done    chan struct{} // closed once exit and err are set
	exit    int
	err     error
}

// Console runs an operator's command as the console with this id, which may not be assigned yet. It removes the task
// when the command or ctx ends. The error wraps task.ErrEnded if the cluster has ended it.
func (w *Worker) Console(ctx context.Context, id string, c *task.Command) (exit int, err error) {
	r := &consoleRequest{ctx: ctx, command: c, done: make(chan struct{})}
	late := time.After(consoleTimeout)
	for {
		var operator chan<- *consoleRequest // nil, and so never selected, until the assignment has arrived
		if a, err := w.assignedActor(id); err == nil {
			if !a.t.Console { // an older leader has chosen a task of the service
				return -1, errors.New("consoles need a newer orch on all engines: run `orch upgrade`")
			}
			if a.isOver() {
				return killed, a.consoleEnded()
			}
			operator = a.operator
		}
		select {
		case operator <- r:
			<-r.done
			return r.exit, r.err
		case <-time.After(consolePoll):
		case <-late:
			return -1, fmt.Errorf("task %q has not reached its node within %s: try again", id, consoleTimeout)
		case <-ctx.Done():
			return -1, ctx.Err()
		}
	}
}

// console runs a console's task until it ends. It is never retried, and one that an earlier agent has started is
// only removed, as its tunnel is gone.
func (a *actor) console(ctx context.Context) {
	_, act := a.next(ctx, task.Observed{})
	defer act.cancel()
	// A console is prepared and started in one action, so next never sees its start.
	a.mu.Lock()
	a.isKnownStopped = false
	a.mayHaveStarted = true
	a.mu.Unlock()
	// The operator gets the result after the first attempt to remove the task, whether or not that succeeds.
	respond := func() {}
	if act.action == task.Prepare { // otherwise it has run before, or is already to stop
		select {
		case r := <-a.operator:
			r.exit, r.err = a.serveConsole(act.ctx, r)
			respond = sync.OnceFunc(func() { close(r.done) })
		case <-time.After(consoleTimeout): // the operator's tunnel never arrived
		case <-act.ctx.Done():
		}
	}
	defer respond()
	for {
		err := a.removeConsole(ctx)
		if err == nil {
			a.finish(api.TaskState_TASK_STATE_STOPPED, "", task.Observed{})
			return
		}
		respond()
		a.setMessage("cannot remove it: " + err.Error())
		a.sleep(ctx, retryDelay)
		if ctx.Err() != nil {
			return
		}
	}
}

// serveConsole is runConsole with an error that is fit for the operator.
func (a *actor) serveConsole(ctx context.Context, r *consoleRequest) (exit int, err error) {
	exit, err = a.runConsole(ctx, r)
	if err == nil {
		return exit, nil
	}
	if ctx.Err() != nil {
		return killed, a.consoleEnded()
	}
	return exit, errors.New(a.conceal(err.Error()))
}

// consoleEnded returns the error for a console that the cluster has ended.
func (a *actor) consoleEnded() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return fmt.Errorf("%w: %s", task.ErrEnded, cmp.Or(a.stopReason, "its node is stopping, or was cut off"))
}

// runConsole prepares the task and runs a command as its program.
func (a *actor) runConsole(ctx context.Context, r *consoleRequest) (exit int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	t, c := *a.t, *r.command
	c.Stdout = abortable{ctx, c.Stdout}
	if c.Stderr != nil {
		c.Stderr = abortable{ctx, c.Stderr}
	}
	if err := t.CheckSecrets(); err != nil {
		return -1, err
	}
	if a.w.Volumes != nil && len(t.Spec.Mounts) > 0 {
		if t.Claims, err = a.w.Volumes.Admit(ctx, &t, true); err != nil {
			return -1, err
		}
	}
	a.update(func(s *api.TaskStatus) { s.State = api.TaskState_TASK_STATE_PREPARING })
	if err := a.runtime.Prepare(ctx, &t, progressTo(&c)); err != nil {
		return -1, err
	}
	leave, err := a.w.gate.enter(ctx, a.t, awaitPauses)
	if err != nil {
		return -1, err
	}
	// The gate is left as soon as the console runs, or no backup could freeze its volumes while it is open.
	leave = sync.OnceFunc(leave)
	defer leave()
	return a.runtime.Console(ctx, &t, &c, func(seen task.Observed) {
		defer leave()
		a.mu.Lock()
		a.namespace, a.processes = seen.Namespace, seen.Processes
		a.mu.Unlock()
		a.update(func(s *api.TaskStatus) {
			s.State = api.TaskState_TASK_STATE_RUNNING
			recordStart(s, seen)
		})
	})
}

// removeConsole kills and deletes the task, even if ctx has ended.
func (a *actor) removeConsole(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), consoleRemoveTimeout)
	defer cancel()
	leave, err := a.w.gate.enter(ctx, a.t, awaitPauses) // unlike a stop, this isn't worth failing a backup
	if err != nil {
		return err
	}
	defer leave()
	return a.runtime.Remove(ctx, a.t.ID)
}
