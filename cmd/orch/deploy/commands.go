// Package deploy has the commands that write, plan and deploy a playbook, and that end the cluster of this machine.
package deploy

import (
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/local"
)

// Commands returns the commands of this package.
func Commands() cli.Commands {
	return cli.Commands{
		"new": newCommand, "run": runCommand, "deploy": deployCommand, "plan": planCommand, "run-once": runOnceCommand,
		"build": buildCommand, "down": func() *cobra.Command { return local.LinuxOnly(downCommand()) },
	}
}
