package manage

import (
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
)

func eventsCommand() *cobra.Command {
	var output string
	var follow bool
	cmd := &cobra.Command{
		Use: "events [STACK]", Short: "Show recent cluster events", Args: cli.UpTo(1),
		Long: `Print the newest events of the cluster: the leader keeps the last 4096 since it
started. With -f, also print new events as they happen.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.EventsRequest{Stack: strings.Join(args, ""), Follow: follow}
		stream, err := client.Events(cmd.Context(), connect.NewRequest(request))
		if err != nil {
			return err
		}
		defer stream.Close()
		for stream.Receive() {
			e := stream.Msg()
			if output == "json" {
				render.PrintEvent(cmd.OutOrStdout(), "event", e)
				continue
			}
			fmt.Fprintln(cmd.OutOrStdout(), strings.TrimRight(fmt.Sprintf("%s  %-18s %-24s %s",
				e.Time.AsTime().Local().Format("15:04:05.000"), e.Type, subject(e),
				term.Line(spec.EventText(e))), " "))
		}
		if cmd.Context().Err() != nil {
			return nil
		}
		return stream.Err()
	})
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "follow new events")
	cli.OutputFlag(cmd, &output)
	return cmd
}

// subject returns the most specific object that an event is about.
func subject(e *api.Event) string {
	switch {
	case e.Task != "":
		return e.Task
	case e.Volume != "":
		return e.Volume
	case e.Service != "":
		return e.Stack + "/" + e.Service
	case e.Stack != "":
		return e.Stack
	}
	return e.Node
}
