package local

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
)

// LinuxOnly marks a command, with its subcommands, that works on this machine's node. On other systems, it stays in the
// help, and fails with the reason before it checks its arguments.
func LinuxOnly(cmd *cobra.Command) *cobra.Command {
	if clients.CanHost() {
		return cmd
	}
	for _, sub := range cmd.Commands() {
		LinuxOnly(sub)
	}
	cmd.Long = cmp.Or(cmd.Long, cmd.Short+".")
	cmd.Long = strings.TrimSpace(cmd.Long) + "\n\nThis command needs Linux: run it on a host of the cluster."
	cmd.Args = func(cmd *cobra.Command, _ []string) error {
		return errors.New("`" + cmd.CommandPath() + "` needs Linux: run it on a host of the cluster.\n" +
			clients.RemoteHint)
	}
	return cmd
}
