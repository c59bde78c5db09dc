package deploy

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
)

// announceStart says that a command starts a cluster on this machine, so that the log of a CI runner without a context
// shows where the release went. why is the error of clients.Connect.
func announceStart(cmd *cobra.Command, why error) {
	if errors.Is(why, clients.ErrNeedsLinux) {
		return // the start fails with that reason
	}
	out, host := cmd.ErrOrStderr(), clients.Hostname()
	switch {
	case errors.Is(why, clients.ErrDaemonDied):
		fmt.Fprintf(out, "Restarting the local cluster on this machine (%s).\n", host)
	default:
		fmt.Fprintf(out, "Starting a local cluster: the tasks will run on this machine (%s) only.\n"+
			"To deploy to another cluster, pass --context NAME or set ORCH_CONTEXT; see `orch context --help`.\n", host)
	}
}
