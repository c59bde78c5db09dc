package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"orch/cmd/internal/cli"
)

// commonCommands are those that `orch --help` lists, in the order in which a new user needs them.
var commonCommands = []string{
	"new", "run", "bootstrap", "secret", "plan", "deploy", "status", "ui", "ps", "logs", "exec", "rollback", "doctor",
	"doc", "down",
}

// shortHelp is the text of `orch --help`, around the common commands. It fits a terminal of 80 by 24.
const shortHelp = `orch runs services from Starlark playbooks, on one host or on many.
Usage: %s [command]

%s
      --context name   the cluster to use: a context, or ssh://[user@]host
  -h, --help           show the help of a command
  -v, --version        print the version

` + "`orch help all` lists all commands. Coming from Docker? See `orch help swarm`.\n"

// rootHelp is the text of `orch help all`, before the list of commands.
const rootHelp = `orch runs services from Starlark playbooks, on one host or on many.

A playbook declares a stack: services, jobs, networks, volumes, secrets and
configs, and how to roll out a change. orch runs the tasks on Docker or as plain
processes, keeps them running, and replaces them when the playbook changes.

Each deployment of a stack is a numbered release. A service has slots
(replicas), and each attempt to run a slot is a task, such as "web/hello.1#3".

$ORCH_HOME (default ~/.local/state/orch) holds the state of this machine's
engine and agent. $ORCH_CONFIG (default ~/.config/orch) holds the contexts that
connect to other clusters.

Exit codes: 0 done; 1 failed or did not converge, with the reasons; 2 the
playbook or the command line is invalid; 3 (orch plan) there are changes.`

// setHelp makes the help of root list only the common commands, and adds `orch help`.
func setHelp(root *cobra.Command) {
	root.SetUsageTemplate(strings.NewReplacer(
		// A command with subcommands can't run alone, though it has a RunE: its help omits that usage line.
		"{{if .Runnable}}", "{{if and .Runnable (not .HasAvailableSubCommands)}}",
		"Flags.FlagUsages", "Flags | flagUsages",
	).Replace(root.UsageTemplate()))
	full := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root {
			full(cmd, args)
			return
		}
		list := ""
		for _, name := range commonCommands {
			c, _, _ := root.Find([]string{name}) // a test checks the names
			list += fmt.Sprintf("  %-10s %s\n", name, c.Short)
		}
		fmt.Fprintf(cmd.OutOrStdout(), shortHelp, root.Name(), list)
	})
	root.SetHelpCommand(helpCommand(func() {
		root.InitDefaultHelpFlag()
		root.InitDefaultVersionFlag()
		full(root, nil)
	}))
}

func init() { cobra.AddTemplateFunc("flagUsages", flagUsages) }

// flagUsages lists flags for the help, without the [=true|false] that pflag would add to each switch.
func flagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		copied := *f
		if f.Value.Type() == "bool" {
			copied.Value = struct{ pflag.Value }{f.Value} // hides IsBoolFlag, by which pflag knows a switch
		}
		shown.AddFlag(&copied)
	})
	return shown.FlagUsages()
}

// helpCommand returns `orch help`. listAll prints `orch help all`.
func helpCommand(listAll func()) *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND | all]", Short: "Show the help of a command, or list all commands",
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Equal(args, []string{"all"}) {
				listAll()
				return nil
			}
			about, rest, err := cmd.Root().Find(args)
			if err != nil {
				return err
			}
			if about.HasSubCommands() && len(rest) > 0 {
				return cli.Group(about, rest)
			}
			about.InitDefaultHelpFlag()
			return about.Help()
		},
		ValidArgsFunction: completeHelp,
	}
}

// completeHelp completes the arguments of `orch help`.
func completeHelp(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	var all []string
	if len(args) == 0 {
		all = append(all, "all\tList all commands")
	}
	if about, rest, err := cmd.Root().Find(args); err == nil && len(rest) == 0 {
		for _, c := range documented(about) {
			all = append(all, c.Name()+"\t"+c.Short)
		}
	}
	all = slices.DeleteFunc(all, func(word string) bool { return !strings.HasPrefix(word, typed) })
	return all, cobra.ShellCompDirectiveNoFileComp
}
