package main

import (
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
)

const showValuesFlag = "show-values"

// releasingCommands are the paths of the commands that print what a release changes, or why it has failed.
var releasingCommands = []string{
	"deploy", "plan", "rollback", "run", "secret rotate", "service create", "service restart", "service rollback",
	"service scale", "service set", "service update", "stack refresh", "stack rollback",
}

func addShowValuesFlags(root *cobra.Command) {
	for _, path := range releasingCommands {
		cmd, _, _ := root.Find(strings.Fields(path)) // it only fails for unknown commands
		cmd.Flags().Bool(showValuesFlag, false, "print the stack's values also in CI or without a terminal")
	}
}

// hideValuesFromLogs keeps a stack's values out of the output of a releasing command, unless a person watches it.
func hideValuesFromLogs(cmd *cobra.Command) {
	isAsked, err := cmd.Flags().GetBool(showValuesFlag)
	isWatched := cli.IsPrivateTerminal(cmd.OutOrStdout()) && cli.IsPrivateTerminal(cmd.ErrOrStderr())
	if err == nil && !isAsked && !isWatched {
		cmd.SetContext(clients.WithoutValues(cmd.Context()))
	}
}
