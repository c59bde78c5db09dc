package manage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func volumeRename() *cobra.Command {
	var timeout time.Duration
	var replace, yes bool
	cmd := &cobra.Command{
		Use: "rename STACK/OLD NEW", Short: "Give a volume another name, and keep its data",
		Long: `Rename a volume with all its copies, its trash and its backups. Then use the new
name in the playbook. volume("NEW", renamed_from = "OLD") does both in one step.

Nothing is copied. The old name still refers to the same data, so that rollbacks
find it, and no other volume can take that name.

The rename is a new release, which keeps tasks running. If it also brings a
change that was waiting for one, such as a secret's new value, the command shows
that and waits until the tasks have been updated.

If you have already deployed the new name and got an empty volume, --replace
puts that one in the trash, and restarts its tasks with the data of OLD. You
also need --replace if a volume in the trash has the name. It asks for
confirmation; without a terminal, it needs --yes.`,
		Example: "  orch volume rename shop/data pgdata\n  orch volume rename shop/data pgdata --replace",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.Exactly("a volume, STACK/OLD", "its new name")(cmd, args); err != nil {
				return err
			}
			return volumeArg(cmd, args[:1])
		},
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			stack, _, _ := strings.Cut(args[0], "/")
			name := strings.TrimPrefix(args[1], stack+"/")
			question := fmt.Sprintf("Put volume %s/%s in the trash, and give its tasks the data of %s, even "+
				"after a rollback?", stack, name, args[0])
			if err := cli.Confirm(cmd, yes || !replace, question); err != nil {
				return err
			}
			request := &api.RenameVolumeRequest{Volume: args[0], Name: name, Replace: replace}
			r, err := clients.Call(cmd.Context(), client.RenameVolume, request)
			if connect.CodeOf(err) == connect.CodeUnimplemented {
				return errors.New("the cluster's engines are too old to rename volumes: `orch upgrade` upgrades them")
			} else if err != nil {
				return err
			}
			err = cli.Report(cmd, nil, "Volume %s is now named %s. Use that name in the playbook; the old one still "+
				"refers to the same data.", args[0], name)
			r.Changes, r.Volumes = withoutVolumes(r.Changes), nil
			isOnlyRename := !replace && len(r.Changes) == 0 // there is no rollout to follow
			if err != nil || isOnlyRename {
				return err
			}
			return follow(cmd, client, r, timeout)
		}),
	}
	cmd.Flags().BoolVar(&replace, "replace", false, "take the name from an existing or trashed volume NEW")
	cli.YesFlag(cmd, &yes)
	timeoutFlag(cmd, &timeout)
	return cmd
}

// withoutVolumes returns what a rename's release changes besides volumes and their mounts. Those go by stored names,
// and would read like the reverse change.
func withoutVolumes(changes []*api.Change) []*api.Change {
	for _, c := range changes {
		c.Fields = slices.DeleteFunc(c.Fields, func(f *api.FieldChange) bool {
			return strings.HasPrefix(f.Path, "task.mounts")
		})
	}
	return slices.DeleteFunc(changes, func(c *api.Change) bool { return c.Kind == api.KindVolume })
}
