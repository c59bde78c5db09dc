package manage

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

// errIgnoresData is the error of --data if the response names no snapshot. An engine that knows the flag refuses the
// request if there is none, so such a response comes from an older engine, which has ignored the flag.
var errIgnoresData = errors.New("cannot take the data back: the cluster's engines are too old for --data; " +
	"upgrade them with `orch bootstrap`")

// printDropped says what a rollback with data would drop.
func printDropped(out io.Writer, snapshots []*api.Volume) {
	for _, row := range snapshots {
		s := row.GetTrash().GetSnapshot()
		fmt.Fprintf(out, "Volume %s on %s goes back to its snapshot from before release %d, taken at %s (%s ago).\n",
			row.Id, row.NodeName, s.GetRelease(), s.GetTakenAt().AsTime().Local().Format(time.DateTime),
			cli.Ago(s.GetTakenAt()))
		if s.GetServedAt() == nil {
			fmt.Fprintln(out, "  No task that writes to it has served since.")
		} else {
			fmt.Fprintf(out, "  Tasks have served on it for %s since. What they have written is dropped.\n",
				cli.Ago(s.ServedAt))
		}
	}
	fmt.Fprintf(out, "The affected tasks stop before the old version starts. The present data stays in the trash for "+
		"%.0f hours.\n", api.TrashFor.Hours())
}

// mentionSnapshots says that a rollback without data could have taken some back.
func mentionSnapshots(out io.Writer, preview *api.ApplyResponse) {
	if text := render.UnusedSnapshots(preview); text != "" {
		fmt.Fprintln(out, text)
	}
}

// offerSnapshots mentions the snapshots again after a rollback has failed, unless they have become unusable meanwhile.
func offerSnapshots(cmd *cobra.Command, client clients.Cluster, failed *api.ApplyResponse) {
	request := &api.RollbackStackRequest{Stack: failed.Stack, Release: failed.Repeats, Data: true, Confirm: true}
	if preview, err := clients.Call(cmd.Context(), client.RollbackStack, request); err == nil {
		mentionSnapshots(cmd.ErrOrStderr(), preview)
	}
}
