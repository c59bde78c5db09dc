package render

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// serveTimeout is how long tasks may take to serve after a restore has ended. The operation itself only waits for those
// that it could prepare.
const serveTimeout = 10 * time.Minute

// AwaitRestoredTasks returns nil once the tasks that use the volumes of a restore serve, and an error if they won't.
func AwaitRestoredTasks(ctx context.Context, client clients.Cluster, r *api.VolumeRestore, progress io.Writer) error {
	stack := r.Move.Volumes[0].Row.Stack()
	// A volume that no task has had yet has no slots. Its first task only gets it after the restore.
	if len(r.Move.Slots) == 0 {
		if isUnused(ctx, client, r.Move.Volumes[0].Row) {
			return nil
		}
		return AwaitServices(ctx, client, []string{stack}, 0, progress)
	}
	last, err := wait.Until(ctx, wait.Config[restoredTasks]{
		Source:  pollRestoredTasks(client, stack, r.Move.Slots),
		Goal:    func(t restoredTasks) bool { return t.problem == "" || t.isFinal },
		Timeout: serveTimeout,
		Refresh: wait.Lines(progress, func(t restoredTasks) string { return "Waiting while " + t.problem }),
	})
	if err == nil && last.problem == "" {
		return nil
	}
	if ctx.Err() == nil {
		PrintFailedOutput(ctx, progress, client, stack)
	}
	problem := cmp.Or(last.problem, "its tasks were not checked")
	return cli.Exit(1, fmt.Sprintf("orch: the data is restored, but %s\n`orch ps %s` shows the tasks.", problem, stack))
}

// isUnused reports whether no service is known to use a copy, as after a restore under another name.
func isUnused(ctx context.Context, client clients.Cluster, row *api.Volume) bool {
	r, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Stack: row.Stack()})
	isUsed := func(v *api.VolumeStatus) bool { return v.Id == row.Id && !v.Unused }
	return err != nil || !slices.ContainsFunc(r.Volumes, isUsed)
}

// restoredTasks is the state of the tasks that use restored volumes.
type restoredTasks struct {
	problem string // "": they serve
	isFinal bool   // waiting won't help
}

func pollRestoredTasks(client clients.Cluster, stack string, slots []string) wait.Source[restoredTasks] {
	var earlier []*api.Task
	return wait.Poll(500*time.Millisecond, func(ctx context.Context) restoredTasks {
		tasks, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{Stack: stack, All: true})
		if err != nil {
			return restoredTasks{problem: "its tasks can't be listed: " + clients.Explain(err)}
		}
		// The first list is the baseline for hasNewFailure.
		if earlier == nil {
			earlier = tasks.Tasks
		}
		problem, fails := notServing(tasks.Tasks, earlier, slots)
		if problem == "" {
			return restoredTasks{}
		}
		return restoredTasks{problem: problem, isFinal: fails || lacksData(ctx, client, stack, slots)}
	})
}

// notServing describes one of some slots that should serve and doesn't. It reports whether a task of that slot has
// failed since an earlier list was made, or for good.
func notServing(tasks, earlier []*api.Task, slots []string) (problem string, fails bool) {
	for _, slot := range slots {
		attempts := attemptsOf(tasks, slot)
		if slices.ContainsFunc(attempts, state.Ready) {
			continue
		}
		latest := state.Latest(attempts)
		if !hasFailed(latest) && !state.Wanted(latest) {
			continue // the slot is not meant to serve, as in a stopped stack
		}
		why := cmp.Or(phrase.Reason(latest.Wait), latest.Status.GetMessage(), "it isn't ready")
		problem = slot + " doesn't serve: " + term.Line(why)
		if hasFailed(latest) || hasNewFailure(attempts, earlier) {
			return problem, true
		}
	}
	return problem, false
}

// attemptsOf returns the tasks of a slot, oldest first. It leaves out the tasks of jobs, which never serve.
func attemptsOf(tasks []*api.Task, slot string) (attempts []*api.Task) {
	for _, t := range tasks {
		if t.SlotId == slot && t.Run == 0 {
			attempts = append(attempts, t)
		}
	}
	slices.SortFunc(attempts, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
	return attempts
}

// hasNewFailure reports whether a task has failed since an earlier list was made. Older failures don't count, because
// they may be due to the data that the restore has replaced.
func hasNewFailure(tasks, earlier []*api.Task) bool {
	for _, t := range tasks {
		isSameFailure := func(e *api.Task) bool { return e.Id == t.Id && hasFailed(e) }
		if hasFailed(t) && !slices.ContainsFunc(earlier, isSameFailure) {
			return true
		}
	}
	return false
}

func hasFailed(t *api.Task) bool { return t.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED }

// lacksData reports whether one of some slots needs a volume that only an operator can bring back.
func lacksData(ctx context.Context, client clients.Cluster, stack string, slots []string) bool {
	r, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Stack: stack})
	return err == nil && slices.ContainsFunc(r.Volumes, func(v *api.VolumeStatus) bool {
		return v.Problem != "" && !v.Row.Busy() && slices.ContainsFunc(v.Slots, func(slot string) bool {
			return slices.Contains(slots, slot)
		})
	})
}
