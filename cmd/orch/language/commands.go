// Package language has the commands for the language of playbooks. They need no cluster.
package language

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands(plan Planner) []*cobra.Command {
	return []*cobra.Command{
		bounded(evalCommand()), bounded(paramsCommand()), docCommand(), bounded(fmtCommand()), bounded(lintCommand()),
		testCommand(), importCommand(), modCommand(), lspCommand(), replCommand(plan),
	}
}
