// Package inside has the commands that reach into running tasks: programs, files and ports.
package inside

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		execCommand(), consoleCommand(), attachCommand(), copyCommand(), forwardCommand(),
	}
}
