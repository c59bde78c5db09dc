package manage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/wait"
	"orch/engine/api"
)

// replicaTimeout is how long the cluster may refuse to give up the replicas of a node that has just gone down. It waits
// for two minutes, in which the old member's leases expire, and for a peer that is ready.
const replicaTimeout = 150 * time.Second

// hasJustGoneDown reports whether a node, given by its id, is known to have been down for less than replicaTimeout.
func hasJustGoneDown(ctx context.Context, client clients.Cluster, node string) bool {
	r, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	return err == nil && slices.ContainsFunc(r.Nodes, func(n *api.Node) bool {
		return n.Id == node && n.Status == api.NodeDown && time.Since(n.StatusSince.AsTime()) < replicaTimeout
	})
}

// isNodeDown reports whether the node with a name or id is known to be down.
func isNodeDown(ctx context.Context, client clients.Cluster, node string) bool {
	r, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	return err == nil && slices.ContainsFunc(r.Nodes, func(n *api.Node) bool {
		return (n.Id == node || n.Name == node) && n.Status == api.NodeDown
	})
}

// checkNodeIsKnown returns an error unless a name or id belongs to a node, or to a removed one that still has volumes.
func checkNodeIsKnown(ctx context.Context, client clients.Cluster, volumes []*api.VolumeStatus, node string) error {
	if slices.ContainsFunc(volumes, func(v *api.VolumeStatus) bool { return isOnNode(v, node) }) {
		return nil
	}
	r, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(r.Nodes, func(n *api.Node) bool { return n.Id == node || n.Name == node }) {
		return fmt.Errorf("there is no node %q; `orch node ls` lists them", node)
	}
	return nil
}

// abandonWhenSafe gives up replicas as soon as the cluster allows that. It returns an error for each one that stays.
func abandonWhenSafe(ctx context.Context, client clients.Cluster, rows []*api.Volume) (errs []error) {
	started := time.Now()
	for _, row := range rows {
		// After a timeout, the real request gets the reason.
		_ = wait.For(ctx, wait.Remaining(replicaTimeout, started), 2*time.Second, func(ctx context.Context) bool {
			return abandonCopy(ctx, client, row, abandonOptions{dryRun: true}) == nil
		})
		if ctx.Err() != nil {
			errs = append(errs, fmt.Errorf("stopped waiting to replace volume %q: run the command again", row.Id))
		} else if err := abandonCopy(ctx, client, row, abandonOptions{}); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}
