package worker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// killed is the exit code of a command that got a SIGKILL.
const killed = 128 + 9

// exitNoticeTimeout is how long after the death of a task's processes its runtime may notice that it has ended.
const exitNoticeTimeout = 500 * time.Millisecond

// certainExitTimeout replaces exitNoticeTimeout for a task that is known to be ending. It only matters on a busy host.
const certainExitTimeout = 30 * time.Second

// Enter runs a command inside the task with this id for an operator, and kills it when ctx ends. It returns
// task.ErrEnded if the task ends first.
func (w *Worker) Enter(ctx context.Context, id string, c *task.Command) (exit int, err error) {
	a, err := w.assignedActor(id)
	if err != nil {
		return -1, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel(nil)
	watch.Go(func() {
		if _, err := a.runtime.Wait(ctx, id); err == nil {
			cancel(task.ErrEnded)
		}
	})
	a.awaitThaw(ctx)
	exit, err = a.runtime.Exec(ctx, id, c)
	// The end of a task kills the commands in it, and the runtime may report their exit before the task's. The wait
	// tells that from a command that was killed by itself.
	if exit == killed && err == nil {
		wake.Sleep(ctx, a.exitTimeout())
	}
	if context.Cause(ctx) == task.ErrEnded && (err != nil || exit == killed) {
		return killed, task.ErrEnded
	}
	return exit, err
}

// exitTimeout returns how long to wait for the task to exit once a command inside it has ended. If the task is being
// stopped, its exit is certain, but a busy host may take long to notice it.
func (a *actor) exitTimeout() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.knowledge.Desired == api.TaskDesired_TASK_DESIRED_STOP && a.knowledge.Drained {
		return certainExitTimeout
	}
	return exitNoticeTimeout
}

// Attach connects an operator with the streams that the task's own program has, until ctx ends or the operator
// detaches. If the task ends first, it returns its exit code and task.ErrEnded.
func (w *Worker) Attach(ctx context.Context, id string, c *task.Command) (exit int, err error) {
	a, err := w.assignedActor(id)
	if err != nil {
		return -1, err
	}
	if a.t.Console {
		return -1, fmt.Errorf("cannot attach to %s: a console belongs to the terminal that opened it", id)
	}
	if !a.t.Spec.Stdin {
		c.Stdin = nil
	}
	if a.t.Spec.Tty {
		c.Terminal = &task.Size{}
	}
	if err := a.runtime.Attach(ctx, id, c); err != nil {
		return -1, err
	}
	// The streams have closed. Without a terminal, only the end of the task does that. With one, the operator may have
	// pressed the keys that detach, and shouldn't have to wait for an exit that doesn't come.
	timeout := certainExitTimeout
	if a.t.Spec.Tty {
		timeout = a.exitTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if seen, err := a.runtime.Wait(ctx, id); err == nil {
		return seen.ExitCode, task.ErrEnded
	}
	return 0, nil // the operator has detached
}

// Address returns where this node reaches the task with this id, without a port, and the path of its network namespace
// unless that is the host's.
func (w *Worker) Address(id string) (address, namespace string, err error) {
	a, err := w.assignedActor(id)
	if err != nil {
		return "", "", err
	}
	if why := w.isolationReason(a.t.Spec.Runtime); why != "" {
		return "", "", fmt.Errorf(
			"this node can't connect to containers: %s; publish the port with mode = \"host\"", why)
	}
	t, _ := a.local()
	if t.Address == "" {
		return "", "", fmt.Errorf("task %q has no address", id)
	}
	return t.Address, t.Namespace, nil
}

// isolationReason returns why this node can't connect to the tasks of a runtime, or "" if it can.
func (w *Worker) isolationReason(runtime string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.facts {
		if f.Name == runtime {
			return f.Isolated
		}
	}
	return ""
}

// assignedActor returns the actor of a task, unless this node lacks the task or its runtime.
func (w *Worker) assignedActor(id string) (*actor, error) {
	w.mu.Lock()
	a := w.actors[id]
	w.mu.Unlock()
	switch {
	case a == nil:
		return nil, fmt.Errorf("task %q is not on this node", id)
	case a.runtime == nil:
		return nil, fmt.Errorf("this node has no runtime %q for task %q", a.t.Spec.Runtime, id)
	}
	return a, nil
}
