package manage

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/state"
)

// oldTasksTimeout is how long the tasks on replaced data may take to stop serving, or to be retried.
const oldTasksTimeout = time.Minute

// awaitRestart waits until the tasks of the copies that a command has replaced serve again. changed has the rows as
// they are after that command.
func awaitRestart(cmd *cobra.Command, client clients.Cluster, changed []*api.Volume) error {
	var replaced []*api.Volume
	var slots []string
	for _, row := range changed {
		if row.InTrash() {
			replaced = append(replaced, row)
			slots = append(slots, row.Slots...)
		}
	}
	if len(slots) == 0 {
		return nil
	}
	// The health of the services is about the replaced data until its tasks have drained, or have been retried.
	// AwaitServices reports any error.
	_ = wait.For(cmd.Context(), oldTasksTimeout, 50*time.Millisecond, func(ctx context.Context) bool {
		r, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{Stack: replaced[0].Stack()})
		if err != nil {
			return connect.CodeOf(err) == connect.CodeNotFound // the stack was removed
		}
		return !slices.ContainsFunc(r.Tasks, func(t *api.Task) bool {
			return hasYetToDrain(t, replaced) || hasYetToRetry(t, replaced)
		})
	})
	services := append(render.ServicesOfSlots(slots), render.UndeletePauses(changed)...)
	return render.AwaitServices(cmd.Context(), client, services, 0, cmd.ErrOrStderr())
}

// hasYetToDrain reports whether a task has to stop because some copies were replaced, but still counts for its service.
func hasYetToDrain(t *api.Task, replaced []*api.Volume) bool {
	if state.Wanted(t) {
		return usesAny(t, replaced)
	}
	isPaused := slices.Contains(render.UndeletePauses(replaced), t.ServiceId)
	isDraining := state.ServingLevelOf(t, nil) == state.ServingUntilDrained && !t.Unreachable
	return isDraining && (isPaused || usesAny(t, replaced))
}

// hasYetToRetry reports whether a task follows failures on copies that were replaced, and isn't ready yet.
func hasYetToRetry(t *api.Task, replaced []*api.Volume) bool {
	if !state.Wanted(t) || t.Failures == 0 || state.Ready(t) {
		return false
	}
	return slices.ContainsFunc(replaced, func(row *api.Volume) bool {
		hasRelied := slices.Contains(row.Slots, t.SlotId) || slices.Contains(row.Trash.Pauses, t.ServiceId)
		return hasRelied && t.CreatedAt.AsTime().Before(row.Trash.At.AsTime())
	})
}

func usesAny(t *api.Task, rows []*api.Volume) bool {
	return slices.ContainsFunc(rows, func(row *api.Volume) bool {
		isBound := t.NodeId == row.NodeId && t.Generations[row.Id] == row.Generation
		return isBound && slices.Contains(row.Slots, t.SlotId)
	})
}
