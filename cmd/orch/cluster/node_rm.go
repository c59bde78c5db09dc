package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/socket"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// nodeRmOptions are the flags of `orch node rm`.
type nodeRmOptions struct{ force, abandonVolumes, yes bool }

func nodeRm() *cobra.Command {
	o := &nodeRmOptions{}
	cmd := &cobra.Command{
		Use: "rm NODE...", Short: "Remove a drained or dead node from the cluster", Args: cli.AtLeastOne("a node"),
		Long: `Remove nodes: their certificates are revoked immediately, and their tasks are
replaced. A node that is up must be drained first. If it is an engine, it is
demoted. Its host then leaves the cluster by itself, so you need no SSH.

orch warns if the hostname of a route still resolves to the node, or if no
engine may fail afterward. On a terminal, it then asks before it removes a
drained node.

Refused if the node has data in volumes. While the node is up,
` + "`orch node drain NODE --volumes`" + ` moves them to other nodes. If the data is lost
for good, give it up with --abandon-volumes, and its services start on empty
volumes elsewhere. This also works for a node that is already removed, but isn't
needed if its host joins again with the data. Without --force, it has the checks
of ` + "`orch volume abandon`" + ` for volumes with replica = True.`,
		Example: "  orch node drain n3 --volumes --wait\n  orch node rm n3",
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			var failed []error
			for _, name := range ownNodeLast(cmd.Context(), client, args) {
				failed = append(failed, cli.Report(cmd, o.remove(cmd, client, name), "Removed node %s.", name))
			}
			return errors.Join(failed...)
		}),
	}
	cmd.Flags().BoolVarP(&o.force, "force", "f", false, "even if the node is up and not drained; its tasks are stopped")
	abandonVolumesFlag(cmd, &o.abandonVolumes)
	cli.YesFlag(cmd, &o.yes)
	return cmd
}

// ownNodeLast moves the node whose socket the client uses to the end of names. Once it is removed, the cluster accepts
// no more requests from that socket.
func ownNodeLast(ctx context.Context, client clients.Cluster, names []string) []string {
	if len(names) == 1 {
		return names
	}
	r, err := client.ListNodes(ctx, connect.NewRequest(&api.ListNodesRequest{}))
	if err != nil {
		return names // each removal makes the same request, and reports its error
	}
	ownID := r.Header().Get(socket.NodeHeader)
	i := slices.IndexFunc(r.Msg.Nodes, func(n *api.Node) bool { return n.Id == ownID })
	if i < 0 {
		return names
	}
	var others, own []string
	for _, name := range names {
		if name == ownID || name == r.Msg.Nodes[i].Name {
			own = append(own, name)
		} else {
			others = append(others, name)
		}
	}
	return append(others, own...)
}

func (o *nodeRmOptions) remove(cmd *cobra.Command, client clients.Cluster, name string) error {
	ctx := cmd.Context()
	if err := o.warn(cmd, client, name); err != nil {
		return err
	}
	request := &api.DeleteNodeRequest{Node: name, Force: o.force, AbandonVolumes: o.abandonVolumes}
	_, err := clients.Call(ctx, client.DeleteNode, request)
	if apiconnect.ReasonOf(err) != api.ReasonDemote {
		return err
	}
	// The node is an engine, which has to give up its vote first.
	r, err := clients.Call(ctx, client.UpdateNode, &api.UpdateNodeRequest{Node: name, Role: api.RoleAgent})
	if err != nil {
		return err
	}
	if err := waitForRole(ctx, client, r.Node, api.RoleAgent); err != nil {
		return err
	}
	return removeDemoted(ctx, client, request)
}

// engineStopTimeout is how long a demoted engine may take to stop.
const engineStopTimeout = 15 * time.Second

// removeDemoted removes a node whose engine has just been demoted.
func removeDemoted(ctx context.Context, client clients.Cluster, request *api.DeleteNodeRequest) error {
	var err error
	// The request may still go through the demoted engine, which refuses it while it stops.
	_ = wait.For(ctx, engineStopTimeout, 200*time.Millisecond, func(context.Context) bool {
		_, err = clients.Call(ctx, client.DeleteNode, request)
		if connect.CodeOf(err) == connect.CodeNotFound { // an earlier attempt has lost only its response
			err = nil
		}
		// If this client uses the socket of the demoted host, that is a worker now, and retrying cannot help.
		return err == nil || apiconnect.ReasonOf(err) == api.ReasonWorker
	})
	if err != nil {
		return fmt.Errorf("node %q is demoted, but not removed: %s; run this command again through another engine, "+
			"or `orch cluster leave` on its host", request.Node, clients.Explain(err))
	}
	return nil
}

// warn prints what the removal of a node puts at risk. If the node could stay, it asks whether to go on.
func (o *nodeRmOptions) warn(cmd *cobra.Command, client clients.Cluster, name string) error {
	ctx := cmd.Context()
	nodes, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return err
	}
	all := nodes.Nodes
	i := slices.IndexFunc(all, func(n *api.Node) bool { return n.Id == name || n.Name == name })
	if i < 0 {
		return nil // it may have been removed before
	}
	n := all[i]
	couldStay := n.Status == api.NodeUp && !o.force
	if couldStay && n.Availability != api.NodeDrain {
		return nil // the cluster refuses
	}
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil {
		return err
	}
	routes, err := clients.Call(ctx, client.ListRoutes, &api.ListRoutesRequest{})
	if err != nil {
		return err
	}
	warnings := append(quorumWarnings(n, info.Engines),
		dnsWarnings(ctx, n, routes.Routes, net.DefaultResolver.LookupHost)...)
	for _, w := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: "+w+".")
	}
	return cli.ConfirmInteractive(cmd, o.yes || !couldStay || len(warnings) == 0,
		func() (string, error) { return fmt.Sprintf("Remove node %s anyway?", n.Name), nil })
}

// quorumWarnings warns if a node is an engine without which the cluster would need all others that work.
func quorumWarnings(n *api.Node, engines []*api.EngineStatus) []string {
	voters, working := 0, 0
	for _, e := range engines {
		if e.NodeId == n.Id || e.Name == "" || e.State == api.EngineJoining { // without a name, it is leaving
			continue
		}
		voters++
		if e.State != api.EngineUnreachable && !e.CannotWrite {
			working++
		}
	}
	// With more than a quorum, another engine may fail. With fewer, the cluster refuses the removal.
	quorum := voters/2 + 1
	if n.Role != api.RoleEngine || working != quorum {
		return nil
	}
	return []string{fmt.Sprintf("without %s, no engine may fail, as the cluster has only %s left: "+
		"`orch node promote NODE` makes a worker an engine, and `orch bootstrap` adds hosts",
		n.Name, cli.Counted(working, "working engine"))}
}

const (
	// lookupTimeout is how long the lookups of all hostnames may take together.
	lookupTimeout      = 5 * time.Second
	maxParallelLookups = 16
)

// dnsWarnings warns of the routes' hostnames that resolve to a node, and of those that can't be looked up.
func dnsWarnings(
	ctx context.Context, n *api.Node, routes []*api.RouteStatus, lookup func(context.Context, string) ([]string, error),
) (warnings []string) {
	if len(routes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	own := addressesOf(ctx, n, lookup)
	routes = slices.CompactFunc(slices.Clone(routes), func(a, b *api.RouteStatus) bool { return a.Host == b.Host })
	found, failed := make([][]string, len(routes)), make([]error, len(routes))
	var work errgroup.Group
	work.SetLimit(maxParallelLookups)
	for i, r := range routes {
		work.Go(func() error {
			// A wildcard can't be looked up, so an arbitrary name that it covers stands for it.
			found[i], failed[i] = lookup(ctx, strings.Replace(r.Host, "*", "orch-check", 1))
			return nil
		})
	}
	_ = work.Wait() // the errors are in failed
	var pointing, unknown []string
	for i, r := range routes {
		if slices.ContainsFunc(found[i], func(a string) bool { return slices.Contains(own, a) }) {
			pointing = append(pointing, r.Host)
		} else if failed[i] != nil && !isUnknownHost(failed[i]) {
			unknown = append(unknown, r.Host)
		}
	}
	if len(pointing) > 0 {
		warnings = append(warnings, fmt.Sprintf("DNS still points at %s for %s: change the records to other nodes, "+
			"and verify them with `orch route check`", n.Name, strings.Join(pointing, ", ")))
	}
	if len(unknown) > 0 {
		warnings = append(warnings, fmt.Sprintf("cannot look up whether DNS points at %s for %s",
			n.Name, strings.Join(unknown, ", ")))
	}
	return warnings
}

// addressesOf returns all addresses by which DNS could point at a node, including that of its NAT.
func addressesOf(ctx context.Context, n *api.Node, lookup func(context.Context, string) ([]string, error)) []string {
	own, _ := lookup(ctx, n.Facts.GetAddress()) // it may advertise a name
	if host := n.PublicAddress.GetHost(); host != "" {
		public, _ := lookup(ctx, host)
		own = slices.Concat(own, public)
	}
	return slices.Concat(own, n.Facts.GetPlane().GetOwnAddresses(), []string{n.Facts.GetPlane().GetBehind()})
}

// isUnknownHost reports whether DNS has responded that a name doesn't exist.
func isUnknownHost(err error) bool {
	dnsErr, ok := errors.AsType[*net.DNSError](err)
	return ok && dnsErr.IsNotFound
}
