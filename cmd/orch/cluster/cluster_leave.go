package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

func clusterLeave() *cobra.Command {
	o := &leaveOptions{}
	var yes bool
	cmd := &cobra.Command{
		Use: "leave", Short: "Remove this host from its cluster", Args: cli.Exactly(),
		Long: `Stop this host's tasks and remove the host from its cluster. Other nodes replace
its tasks: run ` + "`orch node drain NODE --volumes --wait`" + ` first, to avoid a gap and
to move its volumes. Refused if the engines would lose their majority, or if the
host still has data in volumes, even for services that aren't running. --force
on the last engine loses the cluster's stacks, releases and secrets for good.`,
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			m := membership(dir)
			isLast := o.force && isLastEngine(cmd.Context(), dir, m)
			if isLast {
				question := fmt.Sprintf("This host is the last engine of cluster %q: with it, all stacks, releases "+
					"and secrets are lost for good. Leave?", m.ClusterName)
				if err := cli.Confirm(cmd, yes, question); err != nil {
					return err
				}
			}
			err := cli.Report(cmd, o.leave(cmd, dir), "This host has left cluster %q.", m.GetClusterName())
			if err == nil && !o.wasRemoved && !isLast {
				fmt.Fprintf(cmd.ErrOrStderr(), "The cluster may still list it as a node that is down. Unless it holds "+
					"data, remove it there with `orch node rm %s`.\nAny volumes stay on this host. To use them "+
					"again, first join it under another name as a worker, and reapply its labels.\n", m.GetName())
			}
			return err
		}),
	}
	o.flags(cmd)
	cli.YesFlag(cmd, &yes)
	return cmd
}

// leaveOptions are the flags of `orch cluster leave` and `orch host leave`.
type leaveOptions struct {
	force, abandonVolumes bool
	wasRemoved            bool // leave sets it if the cluster has removed the node
}

func (o *leaveOptions) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.force, "force", false, "proceed even if the cluster refuses or is unreachable")
	abandonVolumesFlag(cmd, &o.abandonVolumes)
}

// abandonVolumesFlag adds --abandon-volumes to a command that removes a node.
func abandonVolumesFlag(cmd *cobra.Command, abandon *bool) {
	cmd.Flags().BoolVar(abandon, "abandon-volumes", false,
		"give up the data in the node's volumes; its services start on empty ones")
}

// leave removes this host from its cluster and waits until its daemon has exited.
func (o *leaveOptions) leave(cmd *cobra.Command, dir string) error {
	if !clients.IsDaemonRunning(dir) {
		m := membership(dir)
		if m == nil {
			return errors.New("this host is in no cluster")
		}
		if !o.force {
			return fmt.Errorf("orch doesn't run on this host: start it (`orch agent`) to leave gracefully, or use "+
				"--force, which forgets cluster %q and leaves its tasks running, without their published "+
				"ports and networks", m.ClusterName)
		}
		f, err := datadir.Open(dir)
		if err != nil {
			return err
		}
		defer f.Close()
		return local.Forget(f, local.NewLogger(cmd.ErrOrStderr()))
	}
	_, host := clients.SocketClients(dir)
	request := &api.LeaveClusterRequest{Force: o.force, AbandonVolumes: o.abandonVolumes}
	r, err := clients.Call(cmd.Context(), host.LeaveCluster, request)
	if err != nil {
		return err
	}
	o.wasRemoved = r.Refusal == ""
	return local.WaitDaemonExit(cmd.Context(), dir)
}

// isLastEngine reports whether this host has the only copy of the cluster's state, as far as it knows. m is the host's
// membership, or nil.
func isLastEngine(ctx context.Context, dir string, m *api.Membership) bool {
	if m.GetRole() != string(ca.Engine) {
		return false
	}
	if clients.IsDaemonRunning(dir) {
		if client, _, err := clients.ConnectLocal(ctx); err == nil {
			if r, err := clients.Call(ctx, client.Info, &api.InfoRequest{}); err == nil {
				return len(r.Engines) <= 1
			}
		}
	}
	return len(m.Engines) <= 1
}
