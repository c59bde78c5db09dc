// Package cluster has the commands that create clusters and maintain their nodes, operators and contexts.
package cluster

import "orch/cmd/internal/cli"

// Commands returns the commands of this package.
func Commands() cli.Commands {
	return cli.Commands{
		"cluster": clusterCommand, "join": joinCommand, "node": nodeCommand, "rebalance": rebalanceCommand,
		"operator": operatorCommand, "context": contextCommand, "login": loginCommand, "webhook": webhookCommand,
		"audit": auditCommand, "bootstrap": bootstrapCommand, "upgrade": upgradeCommand, "engine": engineCommand,
		"agent": agentCommand, "host": hostCommand, "doctor": clusterDoctor,
	}
}
