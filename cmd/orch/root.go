package main

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/version"
	"orch/cmd/orch/cluster"
	"orch/cmd/orch/deploy"
	"orch/cmd/orch/inside"
	"orch/cmd/orch/language"
	"orch/cmd/orch/manage"
	"orch/engine/state"
)

// newRoot returns the tree of commands.
func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use: "orch", Short: "orch runs services from Starlark playbooks", Long: rootHelp,
		SilenceUsage: true, SilenceErrors: true, Version: cli.Version,
		Args: cobra.ArbitraryArgs, RunE: cli.Group,
		PersistentPreRun: func(cmd *cobra.Command, args []string) {
			hideValuesFromLogs(cmd)
			announce(cmd, args)
		},
	}
	root.SetFlagErrorFunc(cli.FlagError)
	setHelp(root)
	groups := []struct {
		id, title string
		commands  []*cobra.Command
	}{
		{"deploy", "Deploy:", deploy.Commands()},
		{"inspect", "Inspect and change:", manage.Commands()},
		{"inside", "Inside tasks:", inside.Commands()},
		{"language", "The language:", language.Commands(deploy.PrintPlan)},
		{"cluster", "The cluster:", cluster.Commands()},
	}
	for _, group := range groups {
		root.AddGroup(&cobra.Group{ID: group.id, Title: group.title})
		for _, c := range group.commands {
			c.GroupID = group.id
			root.AddCommand(c)
		}
	}
	addShowValuesFlags(root)
	root.AddCommand(versionCommand(), swarmCommand(), manCommand())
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
	Version    string `json:"version"` // with the commit, as nodes report it
	Release    string `json:"release"`
	Commit     string `json:"commit"`
	Modified   bool   `json:"modified"`
	CommandSet uint32 `json:"command_set"` // the newest one that this binary supports
}

func versionCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version", Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.CheckOutput(output, "text", "json"); err != nil {
				return err
			}
			if output == "text" {
				return cli.Report(cmd, nil, "orch %s", cli.Version)
			}
			b := version.Current()
			info := versionInfo{b.String(), b.Release, b.Commit, b.Modified, state.CommandSet}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(info)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text, or json: with the newest command set it supports")
	return cmd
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
	fmt.Fprint(cmd.OutOrStdout(), "Services are declared in a playbook: `orch new FILE` writes one, and "+
		"`orch deploy`\nruns it, also after each change. A service is named STACK/SERVICE.\n\n")
	t := &cli.Table{Header: []string{"DOCKER", "ORCH"}}
	for _, row := range cli.DockerCommands {
		t.Add("docker "+row[0], row[1])
	}
	return t.Print(cmd, "table")
}
