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

// stopOrderTimeout is how long the leader may take to tell the tasks on replaced data to stop.
const stopOrderTimeout = 10 * time.Second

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
	// Until the old tasks are told to stop, their services are still healthy. AwaitServices reports any error.
	_ = wait.For(cmd.Context(), stopOrderTimeout, 50*time.Millisecond, func(ctx context.Context) bool {
		r, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{Stack: replaced[0].Stack()})
		if err != nil {
			return connect.CodeOf(err) == connect.CodeNotFound // the stack was removed
		}
		return !slices.ContainsFunc(r.Tasks, func(t *api.Task) bool { return state.Wanted(t) && usesAny(t, replaced) })
	})
	services := append(render.ServicesOfSlots(slots), render.UndeletePauses(changed)...)
	return render.AwaitServices(cmd.Context(), client, services, 0, cmd.ErrOrStderr())
}

func usesAny(t *api.Task, rows []*api.Volume) bool {
	return slices.ContainsFunc(rows, func(row *api.Volume) bool {
		isBound := t.NodeId == row.NodeId && t.Generations[row.Id] == row.Generation
		return isBound && slices.Contains(row.Slots, t.SlotId)
	})
}
