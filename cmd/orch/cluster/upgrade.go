package cluster

import (
	"github.com/spf13/cobra"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
)

func upgradeCommand() *cobra.Command {
	f := &bootstrapFlags{}
	cmd := &cobra.Command{
		Use:   "upgrade HOSTS.TXT",
		Short: "Upgrade the cluster's hosts without restarting tasks",
		Long: `Upload this binary to the hosts of a running cluster (see ` + "`orch bootstrap`" + `) and
restart orch on them: workers in batches, then engines one by one, the leader
last. Tasks keep running. Each host must be up again, and each engine must have
caught up with the log, before the next one restarts; the first failure ends the
upgrade. It only starts if every engine is up.

You can return to the old version until the last engine has the new one. After
that, a binary that is too old for the cluster's data is refused.

An upgrade ignores the roles, labels and addresses in the inventory, including
public=. To apply those, run ` + "`orch bootstrap`" + `.`,
		Args: cli.Exactly("an inventory, a file of hosts"),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := f.prepare(cmd, args[0])
			if err != nil {
				return err
			}
			r, err := bootstrap.Upgrade(cmd.Context(), f.Options)
			p.stop()
			if r == nil {
				return err
			}
			if f.DryRun {
				p.plans(r.Plans)
			}
			if err == nil {
				p.summary(r, false, f.DryRun)
			}
			return err
		},
	}
	f.flags(cmd)
	return cmd
}
