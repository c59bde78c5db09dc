package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/state"
)

const (
	failedTasks = 10 // whose output is printed
	failedLines = 20 // of each
)

// lastOutputTimeout limits the wait for a task's last lines. What made the task fail may also make its node hang.
const lastOutputTimeout = 15 * time.Second

// PrintFailedOutput prints the last lines of each failed task of a stack. They are lost once the cluster has ended.
func PrintFailedOutput(ctx context.Context, out io.Writer, cluster clients.Cluster, stack string) {
	r, err := clients.Call(ctx, cluster.ListTasks, &api.ListTasksRequest{Stack: stack, All: true})
	if err != nil {
		fmt.Fprintln(out, "orch: cannot read the output of the failed tasks: "+clients.Explain(err))
		return
	}
	failed := failedAttempts(r.Tasks)
	for _, t := range failed[:min(len(failed), failedTasks)] {
		PrintLastOutput(ctx, out, cluster, t)
	}
	if more := len(failed) - failedTasks; more > 0 {
		fmt.Fprintf(out, "\n%s more failed.\n", cli.Counted(more, "task"))
	}
	if len(failed) > 0 {
		fmt.Fprintln(out)
	}
}

// PrintLastOutput prints the last lines of a task.
func PrintLastOutput(ctx context.Context, out io.Writer, cluster clients.Cluster, t *api.Task) {
	fmt.Fprintf(out, "\nLast output of %s:\n", t.Id)
	ctx, cancel := context.WithTimeout(ctx, lastOutputTimeout)
	defer cancel()
	request := &api.LogsRequest{Task: t.Id, Tail: failedLines}
	err := (&LogOptions{noPrefix: true}).copy(ctx, cluster, request, out, out)
	switch {
	case err != nil:
		fmt.Fprintln(out, "orch: "+clients.Explain(err))
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		fmt.Fprintf(out, "orch: the output didn't arrive within %s\n", lastOutputTimeout)
	}
}

// failedAttempts returns the newest started task of each slot, if it failed or isn't ready. In a crash loop, a task
// that isn't ready may not have written anything yet, so the failed one before it is returned instead.
// A first retry that isn't ready is returned along with the task that crashed, because either may show the cause.
func failedAttempts(tasks []*api.Task) []*api.Task {
	newest := map[string]*api.Task{}
	newestFailed := map[string]*api.Task{}
	for _, t := range tasks {
		// Failures counts those before this task, so a crash loop means at least two in a row.
		isRetrying := t.Failures > 1 && state.Live(t) && !t.Status.GetReady()
		if t.Status.GetStartedAt() == nil || isRetrying {
			continue
		}
		if t.Attempt >= newest[t.SlotId].GetAttempt() {
			newest[t.SlotId] = t
		}
		if hasFailed(t) && t.Attempt >= newestFailed[t.SlotId].GetAttempt() {
			newestFailed[t.SlotId] = t
		}
	}
	var all []*api.Task
	for _, t := range newest {
		isStuck := t.Status.State < api.TaskState_TASK_STATE_STOPPING && !t.Status.Ready
		if hasFailed(t) || isStuck {
			all = append(all, t)
		}
		crashed := newestFailed[t.SlotId]
		if isStuck && t.Failures > 0 && crashed != nil {
			all = append(all, crashed)
		}
	}
	slices.SortFunc(all, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
	return all
}
