package inside

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

func attachCommand() *cobra.Command {
	role := &roleFlag{}
	cmd := &cobra.Command{
		Use: "attach TASK|SERVICE[.SLOT]", Short: "Connect to the input and output of a task's program",
		Long: `Show what a task's own program prints from now on and, if its service has
stdin = True, pass standard input to it, as for the console of a game server.

Ctrl-C detaches, and the task keeps running. A program with tty = True and stdin
= True receives all keys, including Ctrl-C: detach with Ctrl-P Ctrl-Q. If the
task ends, orch exits with the task's exit code.`,
		Example: "  orch attach game/server",
		Args:    cobra.MatchAll(cli.Exactly("a task, a slot or a service, such as shop/web"), cli.ServiceFirst),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			target, err := role.pick(cmd.Context(), client, args[0])
			if err != nil {
				return err
			}
			what := &api.TunnelStart_Attach{Attach: &api.TunnelAttach{}}
			return run(cmd, client, &api.TunnelStart{Target: target, What: what})
		}),
	}
	role.addTo(cmd)
	return cmd
}

// attachedStreams returns which streams the program of a tunnel's task has, and prints how to detach from it.
func attachedStreams(cmd *cobra.Command, l *tunnels.Link) *api.TunnelCommand {
	c, hint := &api.TunnelCommand{Stdin: l.Task.Stdin}, "Ctrl-C detaches"
	switch {
	case !c.Stdin:
		hint += "; it takes no input, which needs stdin = True"
	case l.Task.Tty && term.IsTerminal(int(os.Stdin.Fd())):
		c.Terminal, hint = windowSize(), "Ctrl-P Ctrl-Q detaches"
		_ = l.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Size{Size: c.Terminal}}) // reading fails, too
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "orch: attached;", hint)
	return c
}
