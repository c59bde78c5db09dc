package manage

import (
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/web"
)

func uiCommand() *cobra.Command {
	var port uint16
	var quiet bool
	cmd := &cobra.Command{
		Use: "ui", Short: "Open the web UI in a browser", Args: cli.Exactly(),
		Long: `Serve the web UI on this machine until Ctrl-C, and open it in a browser. It
shows what runs where, why tasks are waiting, live rollouts, logs, and what
would happen if a node were lost. The web UI acts with your permissions. It is
reachable only from this machine, and only in the browser that opens the printed
one-time link. ` + "`orch cluster ui`" + ` serves it to all operators.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return fmt.Errorf("cannot serve the web UI: %w", err)
		}
		logins, key := web.SingleUseLogins(client)
		link := fmt.Sprintf("http://%s/login?key=%s", l.Addr(), key)
		fmt.Fprintf(cmd.OutOrStdout(), "The web UI is at %s until Ctrl-C\n", link)
		if !quiet {
			cli.OpenBrowser(link)
		}
		return web.Serve(cmd.Context(), l, logins)
	})
	cmd.Flags().Uint16Var(&port, "port", 0, "`port` on 127.0.0.1; 0 picks a free port")
	cmd.Flags().BoolVar(&quiet, "no-browser", false, "only print the link")
	return cmd
}
