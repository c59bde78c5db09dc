package endpoints

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"orch/agent/dataplane/nat"
	"orch/engine/api"
	"orch/internal/wake"
)

// Proxy forwards connections and requests to tasks, and answers DNS queries of tasks.
// A call returns once its values are in effect.
type Proxy interface {
	Publish(*api.Published) error
	Resolve(*api.Names) error
	// InFlight counts the connections to each of the tasks, leaving out those without any.
	InFlight(tasks map[string]bool) map[string]uint32
}

// Overlayer connects this node's networks to the tasks on other nodes.
type Overlayer interface{ Overlay(*api.Overlay) }

// Virtualizer routes virtual addresses to tasks in the namespaces given. settled holds the
// ids of the tasks whose namespaces are up to date; again reports whether to retry others.
type Virtualizer interface {
	Virtual([]*api.Namespace) (settled map[string]bool, again bool)
}

// Firewall isolates internal networks from this host.
type Firewall interface{ Internal([]*api.InternalNetwork) }

// Admitter makes the host's own firewall admit orch's traffic.
type Admitter interface{ Admit(*api.Inbound) }

// retry is the pause before retrying after a failure.
const retry = 2 * time.Second

// Controller applies the endpoint table on a node. All methods are safe for concurrent use.
type Controller struct {
	Node  string // id
	Proxy Proxy
	// Overlay, Virtual, Firewall and Admitter implement cross-host networks; nil where the host
	// can't take part. Tasks can resolve names only with Virtual.
	Overlay  Overlayer
	Virtual  Virtualizer
	Firewall Firewall
	Admitter Admitter
	// Redirector frees port 53, and Replies lets ports keep their clients' addresses; nil, like the above.
	Redirector Redirector
	Replies    *Replies
	// WithheldChanged, if set, is called when the result of WithheldPorts has changed.
	WithheldChanged func()
	// Autoscaled, if set, gets the stacks whose networks services with autoscale need, for each table that is applied.
	Autoscaled func(stacks map[string]bool)
	// PortsFile persists the ports of services inside this host; "": they aren't persisted.
	PortsFile string
	Logger    *slog.Logger // nil: slog.Default()

	changed wake.Signal // the result of Followed may have changed
	dirty   wake.Signal // the table, or the state of local tasks, has changed
	ended   wake.Signal // connections have ended, or a table has come into effect

	presenceChanged, rolesChanged, doubtsChanged wake.Signal

	taskNeedsDNSPort, isDNSPortFree, isConnected atomic.Bool

	isPortFree func(port uint32) bool // nil: free

	mu       sync.Mutex
	table    table
	local    map[string]Local
	applied  uint64 // epoch of the table in effect
	followed *api.Followed
	inside   *insides
	roleEnds roleEnds

	paths       map[string]taskPath // of transparent targets, by task; only Run changes it
	portsFailed error               // see Ports
	withheld    []*api.ClosedPort

	// Only Run uses these:
	logged  string // why the newest table isn't in effect
	hosts   hosts
	unknown string // hosts whose names could not be resolved
}

// Known reports whether the engine has sent a table.
func (p *Controller) Known() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.services != nil
}

// Run works until ctx ends.
func (p *Controller) Run(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	// The proxy may be slow, which must not delay a new table.
	work.Go(func() { p.ended.Each(ctx, p.count) })
	var again <-chan time.Time // nil: everything is in effect
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.dirty.C():
		case <-again:
		}
		if again = nil; !p.apply(ctx) {
			again = time.After(retry)
		}
	}
}

// apply puts the table into effect, and returns false if a part of it has failed. Until the
// engine has sent one, everything stays as the previous agent process left it.
func (p *Controller) apply(ctx context.Context) (complete bool) {
	p.mu.Lock()
	if p.table.services == nil {
		p.mu.Unlock()
		return true
	}
	epoch, published := p.table.epoch, p.table.published(p.Node, p.local)
	p.ports().keep(p.table.services)
	inside := p.table.inside(p.Node, p.local, p.ports())
	internal := p.table.internal(inside)
	published.Routes = append(published.Routes, inside...)
	var overlay *api.Overlay
	var namespaces []*api.Namespace
	var shrunk map[string]bool
	if p.Overlay != nil {
		overlay = p.table.overlay(p.Node)
	}
	if p.Virtual != nil {
		namespaces = p.table.namespaces(p.Node, p.local, p.ports())
		shrunk = p.roleEnds.allow(p.table.allowedTargets(p.Node, p.local))
	}
	inbound := p.table.inbound(p.Node, inside, len(overlay.GetPeers()) > 0)
	stacks, gateways, local := p.table.autoscaledStacks(), p.table.gateways(), p.local
	p.mu.Unlock()
	if p.Autoscaled != nil {
		p.Autoscaled(stacks)
	}
	if p.Firewall != nil {
		p.Firewall.Internal(internal)
	}
	movesDNS := p.usesSpareDNSPort(published)
	if movesDNS {
		admitSpareDNSPort(inbound)
	}
	if p.Admitter != nil {
		p.Admitter.Admit(inbound)
	}
	unprepared := p.routeReplies(published, local)
	var unmoved error
	if movesDNS {
		unmoved = p.moveDNS(published, gateways)
	}
	p.withholdDNSPort(published, unmoved)
	complete = p.reportPorts(errors.Join(unprepared, unmoved))
	failed := p.Proxy.Publish(published)
	if p.Overlay != nil {
		complete = p.resolve(ctx, overlay) && complete
		p.Overlay.Overlay(overlay)
	}
	var settled map[string]bool
	if p.Virtual != nil {
		var again bool
		settled, again = p.Virtual.Virtual(namespaces)
		complete = complete && !again
		p.presenceChanged.Set()
	}
	names := &api.Names{}
	if p.Virtual != nil {
		p.mu.Lock()
		names = p.table.names(p.Node, p.local, settled)
		p.roleEnds.written(namespaces, settled, shrunk)
		p.mu.Unlock()
		p.rolesChanged.Set()
		p.doubtsChanged.Set()
	}
	if failed == nil {
		failed = p.Proxy.Resolve(names)
	}
	if !p.report(failed) {
		return false
	}
	p.mu.Lock()
	p.applied = epoch
	p.mu.Unlock()
	p.Ended()
	return complete
}

// reportPorts is like report, for the rules that published ports need. It keeps the error for Ports.
func (p *Controller) reportPorts(err error) (ok bool) {
	p.mu.Lock()
	before := p.portsFailed
	p.portsFailed = err
	p.mu.Unlock()
	if err != nil && (before == nil || before.Error() != err.Error()) {
		cmp.Or(p.Logger, slog.Default()).Error("cannot prepare this host for published ports; retrying", "error", err)
	}
	return err == nil
}

// resolve replaces the names of hosts by their addresses. It returns false if some could not be resolved.
func (p *Controller) resolve(ctx context.Context, o *api.Overlay) (ok bool) {
	failed := strings.Join(p.hosts.resolve(ctx, o), ", ")
	if failed != p.unknown && failed != "" {
		cmp.Or(p.Logger, slog.Default()).Error("cannot look up other nodes' addresses; retrying", "names", failed)
	}
	p.unknown = failed
	return failed == ""
}

// report logs an error unless the last one was the same. It reports whether there was none.
func (p *Controller) report(failed error) (ok bool) {
	text := ""
	if failed != nil {
		text = failed.Error()
	}
	if text != p.logged && text != "" {
		cmp.Or(p.Logger, slog.Default()).Error("cannot apply the endpoint table; retrying", "error", failed)
	}
	p.logged = text
	return failed == nil
}

// ports returns the ports of services inside this host; p.mu is held.
func (p *Controller) ports() *insides {
	if p.inside == nil {
		var err error
		if p.inside, err = openInsides(p.PortsFile); err != nil {
			cmp.Or(p.Logger, slog.Default()).Error("services get new ports inside this host", "error", err)
			p.inside = &insides{file: p.PortsFile, ports: map[string]uint32{}, seen: map[string]bool{}}
		}
	}
	return p.inside
}

// Follow takes the whole endpoint table, or its changes, from the engine.
func (p *Controller) Follow(m *api.Endpoints) {
	p.mu.Lock()
	p.table.follow(m)
	p.mu.Unlock()
	p.dirty.Set()
}

// Local replaces the state of the node's own tasks.
func (p *Controller) Local(tasks map[string]Local) {
	p.mu.Lock()
	p.local = tasks
	p.mu.Unlock()
	p.dirty.Set()
}

// Nodes returns the cluster's nodes, sorted by name.
func (p *Controller) Nodes() []*api.EndpointNode {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Collect(maps.Values(p.table.nodes))
	slices.SortFunc(all, func(a, b *api.EndpointNode) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Path returns how this node reaches another, and the networks with tasks on both that it can't
// connect: they aren't encrypted, and there is a NAT between.
func (p *Controller) Path(id string) (path nat.Path, separated []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	self, other := p.table.nodes[p.Node], p.table.nodes[id]
	return p.table.nodes.Path(self, other), p.table.separated(self, other)
}

// Subnets returns the subnets of the cluster's networks.
func (p *Controller) Subnets() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []string
	for _, n := range p.table.networks {
		all = append(all, n.Subnet)
	}
	return all
}

// Changed returns a channel that has a value when the result of Followed may have changed.
func (p *Controller) Changed() <-chan struct{} {
	return p.changed.C()
}

// Ended notifies the controller that a connection to a task out of rotation may have ended.
func (p *Controller) Ended() {
	p.ended.Set()
}

// count updates the result of Followed.
func (p *Controller) count() {
	p.mu.Lock()
	epoch, draining := p.applied, p.table.draining()
	p.mu.Unlock()
	now := &api.Followed{Epoch: epoch, InFlight: p.Proxy.InFlight(draining)}
	p.mu.Lock()
	p.followed = now
	p.mu.Unlock()
	p.changed.Set()
}

// Followed returns the epoch in effect, and the connections to draining tasks as of the
// last count.
func (p *Controller) Followed() *api.Followed {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.followed, &api.Followed{})
}
