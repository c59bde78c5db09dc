package cluster

import (
	"fmt"
	"io"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/socket"
)

func hostStdio() *cobra.Command {
	return &cobra.Command{
		Use: "stdio", Short: "Connect standard input and output with this host's socket", Args: cli.Exactly(),
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			c, err := socket.Dial(cmd.Context(), dir)
			if err != nil && isNodeOfRoot() {
				return stdioAsRoot()
			}
			if err != nil {
				return fmt.Errorf("no orch answers on this host: %w", err)
			}
			defer c.Close()
			ended := make(chan error, 2)
			go func() { _, err := io.Copy(c, os.Stdin); ended <- err }()  // ends with the process
			go func() { _, err := io.Copy(os.Stdout, c); ended <- err }() // ends with c
			return <-ended
		}),
	}
}

// isNodeOfRoot reports whether this host has a node that only root can reach, and the user hasn't asked for another.
func isNodeOfRoot() bool {
	_, err := os.Stat(clients.InstalledDir)
	return err == nil && os.Geteuid() != 0 && os.Getenv("ORCH_HOME") == ""
}

// stdioAsRoot runs `orch host stdio` through sudo. It can't ask for a password, as the standard streams are in use.
func stdioAsRoot() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	sudo := exec.Command("sudo", "-n", self, "host", "stdio")
	sudo.Stdin, sudo.Stdout, sudo.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := sudo.Run(); err != nil {
		return fmt.Errorf("`sudo -n %s host stdio` failed (%w): an ssh:// context needs root, or a user who may run "+
			"that command without a password", self, err)
	}
	return nil
}
