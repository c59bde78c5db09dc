package worker

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
)

// Wanted is a task that runs or is about to.
type Wanted struct {
	Task           *task.Task // the caller must not modify it
	Running, Ready bool
	Unmounted      []string // as in task.Observed
	PID            int      // as in task.Processes
}

// Wanted returns the tasks of a service that run or may start, by id. Right after the agent's start, their states are
// those that the engine knows.
func (w *Worker) Wanted(stack, service string) (all []Wanted) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		if a.t.Stack != stack || a.t.Service != service || a.t.Console {
			continue
		}
		a.mu.Lock()
		isRunning := a.status.State == api.TaskState_TASK_STATE_RUNNING
		shouldRun := a.shouldRun()
		if isRunning || shouldRun {
			all = append(all, Wanted{
				Task:      a.t,
				Running:   isRunning,
				Ready:     isRunning && shouldRun && a.status.Ready,
				Unmounted: a.status.ImageVolumes,
				PID:       a.processes.PID,
			})
		}
		a.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b Wanted) int { return strings.Compare(a.Task.ID, b.Task.ID) })
	return all
}

// shouldRun reports whether the task is meant to start or to keep running; a.mu is held.
func (a *actor) shouldRun() bool {
	if hasEnded(a.status) || a.knowledge.Removed {
		return false
	}
	return a.knowledge.Desired == api.TaskDesired_TASK_DESIRED_RUN && !a.knowledge.Hold
}

// Capture is like Exec, but passes the command's standard output to out, and returns the end of its standard error.
// Exit code 0 without an error means that out has all of the output, and that the task has outlasted the command.
func (w *Worker) Capture(
	ctx context.Context, id string, argv []string, out io.Writer,
) (exit int, stderr string, err error) {
	a, err := w.assignedActor(id)
	if err != nil {
		return -1, "", err
	}
	var tail task.Tail
	a.awaitThaw(ctx) // it may be frozen for the backup of another of its volumes
	exit, err = w.Enter(ctx, id, &task.Command{Argv: argv, Stdout: out, Stderr: &tail, Whole: true})
	// A pipeline such as `pg_dump | gzip` exits with 0 even if the database has stopped in the middle of the dump.
	if exit == 0 && err == nil {
		err = a.checkStillRunning(ctx)
	}
	return a.concealResult(exit, tail.String(), err)
}

// checkStillRunning returns an error unless the runtime confirms that the task runs.
func (a *actor) checkStillRunning(ctx context.Context) error {
	seen, err := a.inspect(ctx, inspectTimeout)
	if err != nil {
		return fmt.Errorf("cannot check that task %q still runs: %w", a.t.ID, err)
	}
	if seen.Phase != task.Running {
		return task.ErrEnded
	}
	return nil
}
