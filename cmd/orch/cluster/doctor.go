package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
)

func clusterDoctor() *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Short: "Find problems in the cluster and suggest fixes", Args: cli.Exactly(),
		Long: `Check engines, nodes, runtimes, ports, networks, certificates, volumes,
images, releases, services, routes and webhooks, and print each problem with the
next step. Exits with 1 if there are any, which is always the case while a
service has no ready task, or the cluster can't accept changes.

` + "`orch network check`" + ` shows each connection between nodes, and ` + "`orch route check`" + `
how clients reach hostnames.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			p := &clusterStatus{now: time.Now()}
			if err := p.fetch(cmd, client); err != nil {
				return err
			}
			if some := sample(p.nodes); some != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "Networks were checked from %d of %d nodes; "+
					"`orch network check` checks from all.\n", len(some), len(p.nodes))
			}
			all := p.examine()
			for _, f := range all {
				fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n    %s\n", f.about, term.Line(f.wrong), term.Line(f.advice))
			}
			if len(all) > 0 {
				return cli.Exit(1, "orch: "+cli.Counted(len(all), "problem"))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "Nothing is wrong with %s, %s and %s.\n",
				cli.Counted(len(p.info.Engines), "engine"), cli.Counted(len(p.nodes), "node"),
				cli.Counted(len(p.stacks), "stack"))
			return nil
		}),
	}
}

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
	images   []*api.ListedImage
	// failedReleases has the newest release of the stacks in which that has failed.
	failedReleases map[string]*api.Release
	// undrained has the tasks of the drained nodes that have volumes.
	undrained []*api.Task
	// networkError is why the nodes could not be asked to check their networks.
	networkError error
}

// finding is a problem.
type finding struct{ about, wrong, advice string }

func (p *clusterStatus) fetch(cmd *cobra.Command, client clients.Cluster) error {
	ctx := cmd.Context()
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
		calls.Go(func() error {
			p.network, p.networkError = checkNetworks(ctx, client, sample(p.nodes))
			return p.fetchVolumes(ctx, client)
		})
	}
	return calls.Wait()
}

// examine returns all problems, those of the cluster first.
func (p *clusterStatus) examine() (all []finding) {
	add := func(about, wrong, advice string) { all = append(all, finding{about, wrong, advice}) }
	if p.info.Leader == "" {
		examineOwnAddress(p.info.NodeId, add)
		add("cluster", "it has no leader: "+cmp.Or(p.info.Reason, "the reason isn't known"),
			"start the engines that are down; `orch cluster recover --help` if they are lost")
	}
	p.examineCommits(add)
	for _, e := range p.info.Engines {
		if e.Damage != "" {
			all = append(all, p.damagedEngine(e))
		} else if e.State == api.EngineUnreachable {
			add("engine "+e.Name, "it can't be reached", "on its host, run `systemctl status orch`")
		}
	}
	for _, n := range p.nodes {
		p.node(n, add)
	}
	p.networks(add)
	versions := map[string][]string{}
	for _, n := range p.nodes {
		if v := n.Facts.GetVersion(); v != "" {
			versions[v] = append(versions[v], n.Name)
		}
	}
	if len(versions) > 1 {
		text := ""
		for _, v := range slices.Sorted(maps.Keys(versions)) {
			text += fmt.Sprintf("; %s on %s", v, strings.Join(versions[v], ", "))
		}
		add("nodes", "they run different versions of orch: "+text[2:], "`orch upgrade`")
	}
	p.examineVolumes(add)
	p.examineImages(add)
	for _, s := range p.stacks {
		p.examineStack(s, add)
	}
	for _, r := range p.routes {
		if c := r.Certificate; c.GetState() == api.CertificateFailing {
			add("route "+r.Host, "its certificate can't be renewed: "+c.Reason, "`orch route check "+r.Host+"`")
		}
	}
	for _, h := range p.webhooks {
		if h.Error != "" {
			add("webhook "+h.Name, h.Error, "`orch webhook test "+h.Name+"`")
		}
	}
	return all
}

// certificateLeft is how long before its end a node's certificate should have been renewed.
const certificateLeft = 24 * time.Hour

func (p *clusterStatus) node(n *api.Node, add func(about, wrong, advice string)) {
	about := "node " + n.Name
	if n.Status == api.NodeDown {
		add(about, "it has been down for "+cli.Ago(n.StatusSince)+": "+n.StatusReason,
			"on its host, run `systemctl status orch`; `orch node rm "+n.Name+"` if it is gone for good")
		return // what it said about itself is old
	}
	examineAddress(n, add)
	if why := p.unfit[n.Id]; why != "" {
		add(about, why, "`orch node inspect "+n.Name+"`")
	}
	f := n.Facts
	for _, r := range f.GetRuntimes() {
		if r.Name == api.RuntimeDocker && r.Error != "" && p.needsDocker() { // a host may do without
			add(about, "Docker can't be used: "+r.Error, "on its host, run `systemctl status docker`")
		}
	}
	if why := spec.Isolated(n); why != "" && p.needsDocker() {
		add(about, "it can't connect to containers: "+why,
			`use health.cmd() and ports with mode = "host", or Docker Engine running as root`)
	}
	if spec.HasPodman(n) && p.needsDocker() {
		add(about, "Podman is not supported: "+spec.PodmanLimits, "install Docker Engine")
	}
	for _, port := range f.GetPlane().GetClosed() {
		add(about, fmt.Sprintf("orch can't listen on the published port %d: %s", port.Port, port.Why),
			"stop the other program there, or publish another port")
	}
	if until := f.GetCertificateUntil(); until != nil && until.AsTime().Before(p.now.Add(certificateLeft)) {
		add(about, "its certificate expires at "+until.AsTime().Local().Format(time.DateTime)+" and wasn't renewed",
			"on its host, run `journalctl -u orch`")
	}
}

func (p *clusterStatus) needsDocker() bool {
	for _, s := range p.stacks {
		for _, svc := range s.Services {
			if svc.Runtime == api.RuntimeDocker {
				return true
			}
		}
	}
	return false
}
