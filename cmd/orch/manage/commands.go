// Package manage has the commands that show and change what runs in a cluster.
package manage

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		psCommand(), explainCommand(), logsCommand(), eventsCommand(), topCommand(), statsCommand(), metricsCommand(),
		stackCommand(), serviceCommand(), jobCommand(), secretCommand(), configCommand(), rolloutCommand(),
		networkCommand(), volumeCommand(), routeCommand(), uiCommand(), statusCommand(), rollbackCommand(),
		imageCommand(), registryCommand(), backupCommand(),
	}
}
