package manage

import (
	"errors"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/state"
)

const secretsHelp = `Secrets keep their current values, because an old key may have been revoked. The
command names those that differ, and --secrets takes them back too. There is one
exception: a release is undone if it changed nothing but values that orch made
secrets by itself, such as a URL with a password in a Compose project's .env.
--keep-secrets skips such a release instead.`

// secretFlags are the flags that say which secrets a rollback takes back.
type secretFlags struct{ all, none bool }

func (f *secretFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.all, "secrets", false, "also take the stack's secrets back to their old values")
	cmd.Flags().BoolVar(&f.none, "keep-secrets", false, "keep the current value of every secret")
}

// check refuses flags that contradict each other, or that the cluster would ignore.
func (f *secretFlags) check(cmd *cobra.Command, client clients.Cluster) error {
	if !f.all {
		return nil
	}
	if f.none {
		return cli.Exit(2, "orch: --secrets takes secrets back, and --keep-secrets keeps them: use one of the two")
	}
	info, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
	if err != nil {
		return err
	}
	if info.Cluster.GetVersion() < state.RestoresSecrets {
		return errors.New("the cluster is too old for --secrets: leave it out, or upgrade with `orch upgrade HOSTS`")
	}
	return nil
}
