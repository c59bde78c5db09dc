// Package cluster has the commands that create clusters and maintain their nodes, operators and contexts.
//
// A context is a saved way to reach a cluster. A rehearsal is a cluster that was restored only to test a backup.
// A restored cluster keeps its id and gets a new lineage. Clusters with one id and different lineages are forks.
// A row is the cluster's record of one copy of a volume (api.Volume).
// A holder is whoever has grants and limits: an operator, a trust rule or a role of the login (state.Holder).
package cluster

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		clusterCommand(), joinCommand(), nodeCommand(), rebalanceCommand(), operatorCommand(), contextCommand(),
		loginCommand(), webhookCommand(), auditCommand(), bootstrapCommand(), upgradeCommand(), engineCommand(),
		agentCommand(), hostCommand(), clusterDoctor(), problemCommand(),
	}
}
