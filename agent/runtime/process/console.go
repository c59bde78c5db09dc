package process

import (
	"context"
	"slices"

	"orch/agent/task"
)

// waitForever is the program that keeps the namespace and cgroup of a console. Its input never ends.
var waitForever = []string{"/bin/sh", "-c", "read -r line"}

// Console implements worker.Runtime. The command runs beside the task's program, so the shim logs nothing of it.
func (r *Runtime) Console(
	ctx context.Context, t *task.Task, c *task.Command, started func(task.Observed),
) (int, error) {
	seen, err := r.Start(context.WithoutCancel(ctx), t) // or the shim could start the task after its removal
	if err != nil {
		return -1, err
	}
	started(seen)
	whole := *c
	if !c.SkipEntrypoint {
		whole.Argv = slices.Concat(t.Spec.Entrypoint, c.Argv)
	}
	return r.Exec(ctx, t.ID, &whole)
}
