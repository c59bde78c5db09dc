package cluster

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/systemd"
	"orch/internal/shellwords"
)

// dataDir returns the data folder of the node that this host becomes. A host that gets the unit and has no data yet
// uses the same folder as with `orch bootstrap`, so that `orch upgrade` finds it. So does any host that root restores a
// cluster on.
func (o *hostOptions) dataDir() (string, error) {
	dir, err := clients.DataDir()
	if err != nil {
		return dir, err
	}
	if o.foreground || o.noUnit || os.Getenv("ORCH_HOME") != "" {
		return dir, nil
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		return dir, nil // the host may have data there already
	}
	isRestoreByRoot := o.restores && os.Geteuid() == 0
	if isRestoreByRoot || systemd.CheckInstall(clients.InstalledDir) == nil {
		return clients.InstalledDir, nil
	}
	return dir, nil
}

// startInBackground starts the daemon of a new node, and makes it start at boot or says how to.
func (o *hostOptions) startInBackground(cmd *cobra.Command, dir string) error {
	if !o.noUnit {
		if err := installUnit(cmd, dir); err != nil {
			return err
		}
	}
	_, err := local.StartAgent(cmd.Context(), dir)
	return err
}

func installUnit(cmd *cobra.Command, dir string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot start the daemon: %w", err)
	}
	command := shellwords.Quote(self) + " agent --dir " + shellwords.Quote(dir)
	if reason := systemd.CheckInstall(dir); reason != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "orch will not start after a reboot: %v.\n"+
			"To start it at boot, have your init system run this command, or add it to your crontab after @reboot:\n"+
			"  %s\n", reason, command)
		return nil
	}
	binary, err := systemd.Install(cmd.Context(), dir)
	if err != nil {
		return fmt.Errorf("this host is a node now, but orch is not running: cannot install %s: %w; "+
			"start orch with `%s`", systemd.Name, err, command)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Installed %s, which starts %s at boot with the data folder %s.\n",
		systemd.Name, binary, dir)
	return nil
}
