package cluster

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/sizelimit"
	"orch/internal/textfile"
)

func onOrOff(cmd *cobra.Command, args []string) error {
	if err := cli.Exactly("on or off")(cmd, args); err != nil {
		return err
	}
	if args[0] != "on" && args[0] != "off" {
		return cli.Exit(2, fmt.Sprintf("orch: autolock must be on or off, not %q", args[0]))
	}
	return nil
}

func clusterAutolock() *cobra.Command {
	var rotate bool
	cmd := &cobra.Command{
		Use: "autolock on|off", Short: "Require an unlock key when an engine starts", Args: onOrOff,
		Long: `With autolock, an engine's disk holds the keys to its log and its certificate
only in encrypted form: an engine that starts waits for ` + "`orch cluster unlock`" + `.
Keep the unlock key that this command prints: without it, a stopped engine can't
be started.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.AutolockRequest{Off: args[0] == "off", Rotate: rotate}
		r, err := clients.Call(cmd.Context(), client.Autolock, request)
		if err != nil {
			return err
		}
		if r.Key == "" {
			return cli.Report(cmd, nil, "Autolock is off.")
		}
		return cli.Report(cmd, nil,
			"Autolock is on. An engine that starts needs this key (`orch cluster unlock`):\n\n  %s", r.Key)
	})
	cmd.Flags().BoolVar(&rotate, "rotate", false, "with on: create a new key")
	return cmd
}

func clusterUnlockKey() *cobra.Command {
	cmd := &cobra.Command{Use: "unlock-key", Short: "Print the key that unlocks engines", Args: cli.Exactly()}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		r, err := clients.Call(cmd.Context(), client.UnlockKey, &api.UnlockKeyRequest{})
		if err != nil {
			return err
		}
		if r.Key == "" {
			return errors.New("autolock is off: engines start without a key")
		}
		fmt.Fprintln(cmd.OutOrStdout(), r.Key)
		return nil
	})
	return cmd
}

func clusterUnlock() *cobra.Command {
	return &cobra.Command{
		Use: "unlock", Short: "Unlock this host's engine", Args: cli.Exactly(),
		Long: `Unlock this host's engine with the cluster's unlock key. Reads the key from the
terminal or from standard input.`,
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			s, err := clients.SettledStatus(cmd.Context(), dir)
			if err != nil {
				return err
			}
			if s.State != api.HostLocked {
				return errors.New("this host's engine isn't locked")
			}
			key, err := readSecretLine(cmd, "Unlock key: ")
			if err != nil {
				return err
			}
			_, host := clients.SocketClients(dir)
			if _, err := clients.Call(cmd.Context(), host.Unlock, &api.UnlockRequest{Key: key}); err != nil {
				return err
			}
			s, err = clients.SettledStatus(cmd.Context(), dir)
			if err != nil {
				return err
			}
			if s.State == api.HostDamaged {
				return fmt.Errorf("node %s is unlocked, but %s", s.Name, s.Reason)
			}
			if s.NoQuorum {
				return cli.Report(cmd, nil, "Node %s is unlocked. It is waiting for a quorum, so start or unlock the "+
					"other engines, too. If they are running, see `orch doctor`.", s.Name)
			}
			return cli.Report(cmd, nil, "Node %s is unlocked.", s.Name)
		}),
	}
}

// readSecretLine reads a line from the terminal without an echo, or else from standard input.
func readSecretLine(cmd *cobra.Command, prompt string) (string, error) {
	if in := cli.Terminal(cmd); in != nil {
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		b, err := term.ReadPassword(int(in.Fd()))
		fmt.Fprintln(cmd.ErrOrStderr())
		return strings.TrimSpace(string(b)), err
	}
	b, err := sizelimit.Text.Read("standard input", cmd.InOrStdin())
	if err == nil {
		b, err = textfile.Unmark(b)
	}
	return strings.TrimSpace(string(b)), err
}
