package worker

import (
	"context"
	"fmt"
	"time"

	"orch/agent/health"
	"orch/agent/task"
	"orch/engine/api"
)

// Exec runs a command inside the task with this id, and kills it when ctx ends.
// output is the last task.MaxOutput bytes that the command printed, also if it was
// killed. Exec fails if the task is not on this node or not running, or if the
// command could not run to its end.
func (w *Worker) Exec(ctx context.Context, id string, argv []string) (exit int, output string, err error) {
	w.mu.Lock()
	a := w.actors[id]
	w.mu.Unlock()
	switch {
	case a == nil:
		return -1, "", fmt.Errorf("cannot run %q in task %q: it is not on this node", argv, id)
	case len(argv) == 0:
		return -1, "", fmt.Errorf("cannot run a command in task %q: it is empty", id)
	case a.runtime == nil:
		return -1, "", fmt.Errorf("cannot run %q in task %q: this node has no runtime %q", argv, id, a.t.Spec.Runtime)
	}
	return a.concealResult(a.outputOf(ctx, argv, 0))
}

// execAllowance is how long Docker may take to start the command of a check and to report its end.
const execAllowance = 30 * time.Second

// checkCommand returns the function that runs the commands of checks, until during ends.
func (a *actor) checkCommand(during context.Context) func(context.Context, []string) (int, string, error) {
	return func(ctx context.Context, argv []string) (int, string, error) {
		var limit time.Duration
		if deadline, ok := ctx.Deadline(); ok && a.t.Spec.Runtime == api.RuntimeDocker {
			// The check's timeout becomes the command's limit, which only counts from when its process exists.
			// Otherwise a slow Docker would fail good tasks.
			limit = max(time.Until(deadline), time.Nanosecond) // 0 would be no limit
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(during, limit+execAllowance)
			defer cancel()
		}
		exit, output, err := a.outputOf(ctx, api.FillWords(argv, a.t.Secrets), limit)
		if err == nil {
			return exit, output, nil
		}
		// If Docker is down or hangs, the commands of all checks fail. Counting that would fail every good task.
		if task.IsHostFault(err) || !a.isRuntimeResponsive(during) {
			err = fmt.Errorf("%w: %v", health.ErrNotProbed, err) // not as a timeout, which would count
		}
		return exit, output, err
	}
}

// outputOf runs a command in the task and returns the end of its output, also if err is not nil.
func (a *actor) outputOf(ctx context.Context, argv []string, limit time.Duration) (exit int, output string, err error) {
	var out task.Tail
	a.awaitThaw(ctx)
	exit, err = a.runtime.Exec(ctx, a.t.ID, &task.Command{Argv: argv, Stdout: &out, Stderr: &out, Limit: limit})
	return exit, out.String(), err
}

// concealResult returns the result of a command without the task's secrets.
func (a *actor) concealResult(exit int, output string, err error) (int, string, error) {
	if err != nil {
		err = concealedError{err, a.conceal(err.Error())}
	}
	return exit, a.conceal(output), err
}

// concealedError is an error whose text has no values of secrets.
type concealedError struct {
	err  error
	text string
}

func (e concealedError) Error() string { return e.text }
func (e concealedError) Unwrap() error { return e.err }
