package render

import (
	"context"
	"fmt"
	"io"
	"time"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// slowStartAfter is how long tasks may take to start on restored data before their output and the way back are shown.
const slowStartAfter = 15 * time.Second

// slowStart notices that the tasks of a restore are slow to become ready.
type slowStart struct {
	since      time.Time // by this machine's clock; zero until they start
	isReported bool
}

// observe returns true once, when the tasks have been starting for too long.
func (s *slowStart) observe(op *api.VolumeOperation, now time.Time) bool {
	if s.isReported || !isOnRestoredData(op) || op.Step != api.VolumeStart {
		return false
	}
	if s.since.IsZero() {
		s.since = now
	}
	s.isReported = now.Sub(s.since) >= slowStartAfter
	return s.isReported
}

func isOnRestoredData(op *api.VolumeOperation) bool {
	return volumeop.Of(op).Restores && op.Committed()
}

// explainUnready prints the last output of a stack's tasks that aren't ready, and how to reverse a row's restore.
func explainUnready(ctx context.Context, out io.Writer, client clients.Cluster, row *api.Volume) {
	PrintFailedOutput(ctx, out, client, row.Stack())
	trash, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Stack: row.Stack(), Trash: true})
	if err != nil {
		return // there may be no old data to return to
	}
	for _, v := range trash.Volumes {
		old := v.Row
		// An unseen copy is on a lost node.
		if old.GetTrash().GetOperation() == row.Operation.Id && !old.Missing && !old.Trash.Unseen {
			fmt.Fprintf(out, "To return to the old data now, run `%s`.\n", UndeleteCommand(row.Operation, old))
			return
		}
	}
}

// UndeleteCommand returns the command that reverses a restore. old is one of the copies that it replaces.
func UndeleteCommand(op *api.VolumeOperation, old *api.Volume) string {
	if op.GetOfStack() {
		return "orch volume undelete " + old.Stack()
	}
	return fmt.Sprintf("orch volume undelete %s --node %s --generation %d", old.Id, old.NodeName, old.Generation)
}
