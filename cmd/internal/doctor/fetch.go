package doctor

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// clusterStatus is what the doctor examines.
type clusterStatus struct {
	now      time.Time
	info     *api.InfoResponse
	nodes    []*api.Node
	unfit    map[string]string // why an engine can't do its work, by node
	stacks   []*api.StackStatus
	routes   []*api.RouteStatus
	webhooks []*api.Webhook
	network  []*api.Finding
	volumes  []*api.VolumeStatus // with their rows
	backups  []*api.BackupStatus
	images   []*api.ListedImage
	// allowances has the grants of operators who are limited to stacks.
	allowances []*api.Allowance
	// secretNotes is Report.SecretNotes.
	secretNotes []string
	// failedReleases has the newest release of the stacks in which that has failed.
	failedReleases map[string]*api.Release
	// hasSucceeded tells which of those stacks have an earlier release that succeeded.
	hasSucceeded map[string]bool
	// tasks has the wanted tasks of the services that have an outage, by service id.
	tasks map[string][]*api.Task
	// undrained has the tasks of the drained nodes that have volumes.
	undrained []*api.Task
	// orphans has the copies that nodes have come back with after their volumes were recovered.
	orphans []*api.VolumeStatus
	// networkError is why the nodes could not be asked to check their networks.
	networkError error
}

func (p *clusterStatus) fetch(ctx context.Context, client clients.Cluster, options Options) error {
	info, err := client.Info(ctx, connect.NewRequest(&api.InfoRequest{}))
	if err != nil {
		return err
	}
	p.info = info.Msg
	var calls errgroup.Group // each call waits for a leader before it settles for what its engine knows
	calls.Go(func() error {
		r, err := client.ListNodes(ctx, connect.NewRequest(&api.ListNodesRequest{}))
		if err == nil {
			p.nodes, p.unfit = r.Msg.Nodes, r.Msg.Unfit
		}
		return err
	})
	calls.Go(func() error { return p.fetchStacks(ctx, client) })
	calls.Go(func() error { return p.fetchBackups(ctx, client) })
	calls.Go(func() error { return p.fetchAllowances(ctx, client) })
	calls.Go(func() error { return p.fetchSecretNotes(ctx, client) })
	calls.Go(func() error {
		r, err := client.ListRoutes(ctx, connect.NewRequest(&api.ListRoutesRequest{}))
		if err == nil {
			p.routes = r.Msg.Routes
		}
		return err
	})
	calls.Go(func() error {
		r, err := client.ListWebhooks(ctx, connect.NewRequest(&api.ListWebhooksRequest{}))
		if connect.CodeOf(err) == connect.CodeUnimplemented { // an engine of an older version
			return nil
		}
		if err == nil {
			p.webhooks = r.Msg.Webhooks
		}
		return err
	})
	if err := calls.Wait(); err != nil {
		return err
	}
	slices.SortFunc(p.nodes, func(a, b *api.Node) int { return cli.CompareIDs(a.Name, b.Name) })
	if p.info.Leader != "" && !p.isStalled() { // only the leader can ask nodes
		calls.Go(func() error { return p.fetchImages(ctx, client) })
		calls.Go(func() error { return p.fetchTasks(ctx, client) })
		calls.Go(func() error {
			if !options.SkipNetworks {
				p.network, p.networkError = checkNetworks(ctx, client, sample(p.nodes))
			}
			return p.fetchVolumes(ctx, client)
		})
	}
	return calls.Wait()
}
