// Package deploy has the commands that write, plan and deploy a playbook, and that end the cluster of this machine.
package deploy

import (
	"github.com/spf13/cobra"

	"orch/cmd/internal/local"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newCommand(), runCommand(), deployCommand(), planCommand(), runOnceCommand(), buildCommand(),
		local.LinuxOnly(downCommand()),
	}
}
