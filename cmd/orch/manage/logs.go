package manage

import (
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
)

func logsCommand() *cobra.Command {
	o := &render.LogOptions{}
	cmd := &cobra.Command{
		Use: "logs STACK[/SERVICE[.SLOT]] | TASK", Short: "Print the output of a stack, a service, a slot or a task",
		Long: `Print the output of tasks. For a slot, this is the output of all its attempts in
order, so a crash can still be read after the restart. For a job, it is the
output of the latest run. A service's output includes its sidecars; name one
instead of the service to see it alone.

What a task wrote to stderr is printed to stderr, as with "docker logs". Many
programs log there, so add 2>&1 to save or search all of it.

Nodes keep the output of ended tasks for up to 7 days, so this includes failed
canaries and services that are asleep. See "orch cluster log-archive".

With --access, print the requests to the routes of a stack or a service, from
all nodes. Only routes with access_log = True log requests.`,
		Example: "  orch logs -f shop\n  orch logs shop/web --tail 20\n  orch logs shop > shop.log 2>&1\n" +
			"  orch logs shop/web.1\n  orch logs 'shop/web.1#3'\n  orch logs --access -f shop",
		Args: cli.Exactly("a stack, a service, a slot or a task"),
		RunE: func(cmd *cobra.Command, args []string) error { return o.Print(cmd, args[0]) },
	}
	o.Flags(cmd)
	return cmd
}

func serviceLogs() *cobra.Command {
	o := &render.LogOptions{}
	cmd := &cobra.Command{
		Use: "logs STACK/SERVICE", Short: "Print a service's output", Args: cli.ServiceArg,
		RunE: func(cmd *cobra.Command, args []string) error { return o.Print(cmd, args[0]) },
	}
	o.Flags(cmd)
	return cmd
}
