package endpoints

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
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
	InFlight(tasks map[string]bool) *api.InFlightResponse
}

// Overlayer connects this node's networks to the tasks on other nodes.
type Overlayer interface{ Overlay(*api.Overlay) }

// Virtualizer routes virtual addresses to tasks in the namespaces given. settled holds the
// ids of the tasks whose namespaces are up to date; again reports whether to retry others.
type Virtualizer interface {
	Virtual([]*api.Namespace) (settled map[string]bool, again bool)
}

// Firewall isolates internal networks from this host, and keeps networks and tasks from link-local addresses.
type Firewall interface {
	Internal([]*api.InternalNetwork)
	BlockLinkLocal(networks []uint32, tasks map[string]bool)
}

// Admitter makes the host's own firewall admit orch's traffic.
type Admitter interface{ Admit(*api.Inbound) }

// retryDelay is the pause before retrying after a failure.
const retryDelay = 2 * time.Second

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

	taskNeedsDNSPort atomic.Bool // a task has asked for port 53 of the host; see FreePorts
	isDNSPortFree    atomic.Bool // the DNS server has left port 53
	isConnected      atomic.Bool // the node has a session with the engine

	isPortFree func(port uint32) bool // replaces the function free in tests

	mu       sync.Mutex
	table    table
	local    map[string]Local
	applied  uint64 // epoch of the table in effect
	followed *api.Followed
	inside   *insidePorts
	roleEnds roleEnds

	paths       map[string]taskPath // of transparent targets, by task; only Run changes it
	portsFailed error               // see Ports
	withheld    []*api.ClosedPort
	listeners   []Listener
	addresses   map[string][]string // see PublicAddresses

	// Only Run uses these:
	logged     string // why the newest table isn't in effect
	hosts      hosts
	unresolved string // hosts whose names could not be resolved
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
		again = nil
		if !p.apply(ctx) {
			again = time.After(retryDelay)
		}
	}
}

// ports returns the ports of services inside this host; p.mu is held.
func (p *Controller) ports() *insidePorts {
	if p.inside == nil {
		var err error
		if p.inside, err = readInsidePorts(p.PortsFile); err != nil {
			cmp.Or(p.Logger, slog.Default()).Error("services get new ports inside this host", "error", err)
			p.inside = &insidePorts{file: p.PortsFile, ports: map[string]uint32{}, seen: map[string]bool{}}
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
	counts := p.Proxy.InFlight(draining)
	now := &api.Followed{Epoch: epoch, InFlight: counts.GetTasks(), Requests: counts.GetRequests()}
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
