// Package cluster has the commands that create clusters and maintain their nodes, operators and contexts.
package cluster

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		clusterCommand(), joinCommand(), nodeCommand(), rebalanceCommand(), operatorCommand(), contextCommand(),
		loginCommand(), webhookCommand(), auditCommand(), bootstrapCommand(), upgradeCommand(), engineCommand(),
		agentCommand(), hostCommand(), clusterDoctor(),
	}
}
