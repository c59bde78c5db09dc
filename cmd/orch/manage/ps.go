package manage

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func psCommand() *cobra.Command {
	var output, node string
	var all bool
	cmd := &cobra.Command{
		Use: "ps [STACK | STACK/SERVICE]", Short: "List tasks and their status", Args: cli.UpTo(1),
		Long: `List the tasks of all stacks, of one stack or of one service. For a task that
isn't ready, WHY shows what it is waiting for and FOR shows how long it has
waited; -o wide adds the deadline and the task's address. During a rollout,
MARK shows which tasks are old, canaries, other surge tasks, or withdrawn by a
rollback.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			request := &api.ListTasksRequest{Stack: strings.Join(args, ""), Node: node, All: all}
			if strings.Contains(request.Stack, "/") {
				request.Stack, request.Service = "", request.Stack
			}
			return printTasks(cmd, request, output)
		},
	}
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include ended tasks (the newest 5 of each slot are kept)")
	cmd.Flags().StringVar(&node, "node", "", "only tasks on this `node`")
	cli.OutputFlag(cmd, &output)
	return cmd
}

// printTasks prints the tasks that a request selects.
func printTasks(cmd *cobra.Command, request *api.ListTasksRequest, output string) error {
	client, err := clients.Connect(cmd.Context())
	if err != nil {
		return err
	}
	if err := render.PrintTasks(cmd, client, request, output); err != nil || output == "json" {
		return err
	}
	return printAsleep(cmd, client, cmp.Or(request.Service, request.Stack))
}

func stackPs() *cobra.Command {
	return tasksCommand("ps STACK", "List a stack's tasks", cli.Exactly("a stack"),
		func(name string) *api.ListTasksRequest { return &api.ListTasksRequest{Stack: name} })
}

func servicePs() *cobra.Command {
	return tasksCommand("ps STACK/SERVICE", "List a service's tasks", cli.ServiceArg,
		func(id string) *api.ListTasksRequest { return &api.ListTasksRequest{Service: id} })
}

// tasksCommand returns a command that lists the tasks of its argument.
func tasksCommand(
	use, short string, args cobra.PositionalArgs, request func(arg string) *api.ListTasksRequest,
) *cobra.Command {
	var output string
	var all bool
	cmd := &cobra.Command{
		Use: use, Short: short, Args: args,
		RunE: func(cmd *cobra.Command, args []string) error {
			r := request(args[0])
			r.All = all
			return printTasks(cmd, r, output)
		},
	}
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include ended tasks")
	cli.OutputFlag(cmd, &output)
	return cmd
}
