// Package manage has the commands that show and change what runs in a cluster.
//
// A volume may have several copies, on different nodes or in the trash. A row is the cluster's record of one copy
// (api.Volume). A request with Confirm set only returns a preview, and changes nothing.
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
