package inside

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/shellwords"
)

func consoleCommand() *cobra.Command {
	o, console := &execOptions{isConsole: true}, &api.TunnelConsole{}
	var entrypoint string
	cmd := &cobra.Command{
		Use: "console [flags] STACK/SERVICE [COMMAND...]", Short: "Run a command or a shell in a new task of a service",
		Long: `Run a command in a new task with the image, environment, secrets, configs, user
and networks of a service or job. The service doesn't have to be running. The
task receives no traffic, keeps no log, and is removed when the command or the
connection ends.

The command is passed to the entrypoint. Without a command, this is a shell, and
the entrypoint is skipped. It gets standard input, and a terminal if you use
one. orch exits with the command's exit code.

A volume without shared = True is read-only or left out, and orch says which.`,
		Example: "  orch console shop/web                      a shell\n" +
			"  orch console shop/web bin/rails console\n" +
			"  orch console shop/web python - <fix.py\n" +
			"  orch console --release 7 shop/web          a version that was rolled back",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.AtLeastOne("a service, such as shop/web")(cmd, args); err != nil {
				return err
			}
			if service, _, isTask := strings.Cut(args[0], "."); isTask && strings.Contains(service, "/") {
				return cli.Exit(2, fmt.Sprintf("orch: a console is a new task: name the service %s, or use "+
					"`orch exec %s`", service, args[0]))
			}
			return cli.CheckServiceID(args[0])
		},
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		words, end, err := shellwords.Split(entrypoint)
		if err != nil || end < len(entrypoint) {
			return cli.Exit(2, fmt.Sprintf("orch: --entrypoint %q is not one command: check its quotes", entrypoint))
		}
		if o.terminal && o.noTerminal {
			return cli.Exit(2, "orch: -t and -T contradict each other: leave one out")
		}
		if console.Command, err = o.command(args[1:]); err != nil {
			return err
		}
		console.Command.Argv = append(words, console.Command.Argv...)
		console.SkipEntrypoint = cmd.Flags().Changed("entrypoint")
		return run(cmd, client, &api.TunnelStart{Target: args[0], What: &api.TunnelStart_Console{Console: console}})
	})
	o.addFlags(cmd)
	f := cmd.Flags()
	f.Lookup("interactive").Hidden = true // it is implied, and typed out of habit
	f.BoolVarP(&o.noTerminal, "no-tty", "T", false, "give the command no terminal")
	f.StringVar(&entrypoint, "entrypoint", "", "`command` that replaces the entrypoint; \"\" for none")
	f.Uint64Var(&console.Release, "release", 0, "use the service as release `N` declares it")
	return cmd
}
