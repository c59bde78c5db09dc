package main

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/orch/cluster"
	"orch/cmd/orch/deploy"
	"orch/cmd/orch/inside"
	"orch/cmd/orch/language"
	"orch/cmd/orch/manage"
	"orch/engine/state"
)

// rootHelp is the text of `orch --help`, before the list of commands.
const rootHelp = `orch runs services from Starlark playbooks.

A playbook declares a stack: services, jobs, networks, volumes, secrets and
configs, and how to roll out a change. orch runs the tasks on Docker or as plain
processes, keeps them running, and replaces them when the playbook changes.

Start with:
  orch new web.star                 write a commented playbook
  orch run web.star                 start a cluster on this machine and deploy it
  orch ps                           list the tasks, and why one isn't running
  orch logs -f web                  follow the output of the stack
  orch plan web.star                show what a change would do
  orch stack rollback web           roll back to the previous release
  orch doc service                  explain a builtin of the language
  orch swarm                        list orch's equivalents of Docker commands

For several hosts:
  orch bootstrap hosts.txt          install orch on SSH hosts and form a cluster
  orch cluster init; orch join      the same by hand
  orch node drain n1 --wait         move the tasks of a host to other hosts
  orch volume move shop/data n2     move a volume and its tasks to another host

Terms: a stack is what one playbook declares; each deployment of it is a
numbered release. A service has slots (replicas); each attempt to run a slot is
a task, "web/hello.1#3".

Files: $ORCH_HOME (default ~/.local/state/orch) holds the state of this
machine's engine and agent; $ORCH_CONFIG (default ~/.config/orch) holds the
contexts that connect to other clusters.

Exit codes: 0 done; 1 failed or did not converge, with the reasons; 2 the
playbook or the command line is invalid; 3 (orch plan) there are changes.`

// newRoot returns the tree of commands for a command line. If that starts with the name of a command, the others are
// left out, as building them takes a tenth of the start.
func newRoot(args ...string) *cobra.Command {
	root := &cobra.Command{
		Use: "orch", Short: "orch runs services from Starlark playbooks", Long: rootHelp,
		SilenceUsage: true, SilenceErrors: true, Version: cli.Version,
		Args: cobra.ArbitraryArgs, RunE: cli.Group, PersistentPreRun: announce,
	}
	root.SetFlagErrorFunc(cli.FlagError)
	// A command with subcommands can't run alone, though it has a RunE: its help omits that usage line.
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(),
		"{{if .Runnable}}", "{{if and .Runnable (not .HasAvailableSubCommands)}}", 1))
	root.SetHelpCommand(helpCommand())
	groups := []struct {
		id, title string
		commands  cli.Commands
	}{
		{"deploy", "Deploy:", deploy.Commands()},
		{"inspect", "Inspect and change:", manage.Commands()},
		{"inside", "Inside tasks:", inside.Commands()},
		{"language", "The language:", language.Commands(deploy.PrintPlan)},
		{"cluster", "The cluster:", cluster.Commands()},
		{"", "", cli.Commands{"version": versionCommand, "swarm": swarmCommand, "man": manCommand}},
	}
	only := ""
	for _, group := range groups {
		if len(args) > 0 && group.commands[args[0]] != nil {
			only = args[0]
		}
	}
	for _, group := range groups {
		if group.id != "" {
			root.AddGroup(&cobra.Group{ID: group.id, Title: group.title})
		}
		for name, build := range group.commands {
			if only == "" || only == name {
				c := build()
				c.GroupID = group.id
				root.AddCommand(c)
			}
		}
	}
	clients.AddContextFlag(root)
	for _, c := range root.Commands() {
		if c.HasSubCommands() {
			c.RunE = cli.Group
		}
	}
	return root
}

// versionInfo is the output of `orch version -o json`.
type versionInfo struct {
	Version    string `json:"version"`
	CommandSet uint32 `json:"command_set"` // the newest one that this binary supports
}

func versionCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version", Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.CheckOutput(output, "text", "json"); err != nil || output == "text" {
				return cli.Report(cmd, err, "orch %s", cli.Version)
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(versionInfo{cli.Version, state.CommandSet})
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text, or json: with the newest command set it supports")
	return cmd
}

func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND]", Short: "Show the help of a command",
		RunE: func(cmd *cobra.Command, args []string) error {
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
	}
}

// swarmCommand accepts Docker's arguments and flags, too: cli.Group finds orch's equivalent.
func swarmCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "swarm", Short: "List orch's equivalents of Docker commands",
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.Group(cmd, args)
			}
			return printDockerCommands(cmd)
		},
	}
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		_ = printDockerCommands(cmd) // a help function can't return an error
	})
	return cmd
}

func printDockerCommands(cmd *cobra.Command) error {
	fmt.Fprint(cmd.OutOrStdout(), "Services are declared in a playbook: `orch new FILE` writes one, and `orch run` "+
		"deploys\nit, also after each change. A service is named STACK/SERVICE.\n\n")
	t := &cli.Table{Header: []string{"DOCKER", "ORCH"}}
	for _, row := range cli.DockerCommands {
		t.Add("docker "+row[0], row[1])
	}
	return t.Print(cmd, "table")
}
