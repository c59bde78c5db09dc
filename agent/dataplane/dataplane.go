// Package dataplane is a node's data plane. It connects clients and tasks to ready
// tasks on this host and on others, and isolates networks from each other:
//
//	endpoints    applies the endpoint table that the engine sends
//	nat          how nodes behind NAT are reached
//	proxy        the process that serves published ports, DNS and the relay
//	ingress      published ports
//	accesslog    the log of the requests that routes took
//	relay        connections to tasks on other nodes
//	transparent  connections from the addresses of clients
//	dns          names of services and tasks
//	vip          virtual addresses of services
//	overlay      cross-host networks (VXLAN)
//	wireguard    the mesh that encrypts them
//	meshrelay    forwards the mesh between nodes behind different NATs
//	firewall     rules for internal and encrypted networks, and for the host's own firewall
//	sockets      listening sockets that outlive a process
package dataplane

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/proxy"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// Config configures a data plane.
type Config struct {
	NodeID  string
	Name    string // of the node
	Cluster string // id
	Dir     string // data folder
	Address string // where other hosts reach this one until Move, without a port
	Peers   *Peers // nil: this host is the cluster's only one
	// RemoteDocker reports that containers run on another host, which rules out cross-host networks.
	RemoteDocker bool
	// Changed is called when the result of Describe may have changed.
	Changed func()
	Logger  *slog.Logger
}

// Peers configures how nodes reach each other's tasks.
type Peers struct {
	Port int // to listen on; any free port is used if it is taken
	// Admission returns this node's current credentials and the roots that it
	// trusts; the port is set here.
	Admission func() *api.Admission
	// Client returns the configuration for connecting to a node.
	Client func(node string) *tls.Config
	// Moved is called when a node tells this one the new address of its engine.
	Moved func(node, address string)
}

// Plane is a node's data plane. All methods are safe for concurrent use.
type Plane struct {
	*endpoints.Controller
	// NATBridge returns a bridge for which Docker keeps a NAT rule, or "". It may be replaced before Run.
	NATBridge func() string

	cfg         Config
	proxy       *proxy.Proxy
	networks    *Networks // nil if this host can't take part in cross-host networks
	networksErr error     // why networks is nil

	probingARP sync.Mutex // two checks at once would count each other's replies

	mu          sync.Mutex
	address     Address
	behind      string       // address of the NAT, see api.PlaneFacts
	resolved    resolvedName // the last successful lookup of the advertised name
	disruption  string       // see Disrupted
	disruptedAt time.Time
}

// New returns a data plane, which works while Run runs.
func New(cfg Config) *Plane {
	p := &Plane{cfg: cfg, address: Address{Host: cfg.Address}, NATBridge: func() string { return "" }}
	p.proxy = &proxy.Proxy{
		Dir:     filepath.Join(cfg.Dir, proxy.Folder),
		Ended:   func() { p.Ended() }, // a closure, because p.Controller isn't set yet
		Changed: cfg.Changed, Logger: cfg.Logger,
	}
	if cfg.Peers != nil {
		if _, err := os.Stat(p.proxy.Dir); err == nil { // a new node has no networks yet that would have to recover
			p.Disrupted("orch has just started")
		}
		p.proxy.Moved = cfg.Peers.Moved
		p.proxy.Admission = func() *api.Admission {
			admission := cfg.Peers.Admission()
			admission.Port = uint32(cfg.Peers.Port)
			return admission
		}
	}
	p.Controller = &endpoints.Controller{
		Node: cfg.NodeID, Proxy: p.proxy, PortsFile: filepath.Join(cfg.Dir, portsFile), Logger: cfg.Logger,
		WithheldChanged: cfg.Changed,
	}
	p.networks, p.networksErr = openNetworks(cfg)
	if p.networksErr == nil {
		p.networks.connect(p.Controller)
	}
	return p
}

// Networks returns the cross-host networks, or nil if this host can't take part in them.
func (p *Plane) Networks() *Networks { return p.networks }

// Run works until ctx ends. Established routes and connections stay. up is closed once published ports can be served.
func (p *Plane) Run(ctx context.Context, up chan<- struct{}) {
	var work sync.WaitGroup
	defer p.networks.release()
	defer work.Wait()
	started := make(chan struct{})
	work.Go(func() { p.proxy.Run(ctx, started) })
	<-started
	close(up)
	work.Go(func() { p.Controller.Run(ctx) })
	if p.networks == nil {
		return
	}
	work.Go(func() { p.networks.admission.Run(ctx) })
	work.Go(func() { p.resetAfterRoles(ctx) })
	if p.networks.mesh == nil {
		return // there are no other hosts
	}
	work.Go(func() { p.networks.overlay.Run(ctx) })
	work.Go(func() { p.keepPaths(ctx) })
	work.Go(func() { p.resetLost(ctx) })
	work.Go(func() { p.probeHolders(ctx) })
}

// Tend does the periodic upkeep that no event triggers: it renews the mesh's key and
// restores firewall rules and routes that other programs removed.
func (p *Plane) Tend() {
	if p.networks != nil {
		p.networks.tend(p.cfg.Logger)
	}
}

// Admit passes new credentials on to the proxy.
func (p *Plane) Admit() { p.proxy.Admit() }

// Traffic counts the requests that this node's proxy forwarded to tasks.
func (p *Plane) Traffic(ctx context.Context, q *api.TrafficQuery) (*api.TrafficCount, error) {
	return p.proxy.Traffic(ctx, q)
}

// Totals returns the requests that this node's proxy forwarded to tasks since it started.
func (p *Plane) Totals(ctx context.Context) (*api.TotalsResponse, error) {
	return p.proxy.Totals(ctx)
}

// Load returns the load on services with autoscale, as far as this node's proxy sees it.
func (p *Plane) Load(ctx context.Context, q *api.LoadQuery) ([]*api.ServiceLoad, error) {
	return p.proxy.Load(ctx, q)
}

// Awaited returns the ids of the services that are asleep although this node has requests for them.
func (p *Plane) Awaited() []string { return p.proxy.Awaited() }

// AwaitedChanged returns a channel that has a value when the result of Awaited may have grown.
func (p *Plane) AwaitedChanged() <-chan struct{} { return p.proxy.AwaitedChanged() }

// AccessLog passes the lines of this node's access log about a stack or a service, given by id, to emit.
func (p *Plane) AccessLog(ctx context.Context, of string, opt task.LogOptions, emit func(task.Line) error) error {
	return p.proxy.AccessLog(ctx, p.cfg.Name, of, opt, emit)
}

// reachInterval is the interval between attempts to connect to a port that is about to open.
const reachInterval = 20 * time.Millisecond

// Reach returns the address at which processes of this host reach a port of a service, once it takes connections.
func (p *Plane) Reach(ctx context.Context, service string, port uint32) (address string, err error) {
	address, ok := p.Inside(service, port)
	if !ok {
		return "", fmt.Errorf("it has no port %d", port)
	}
	for {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err == nil {
			c.Close()
			return address, nil
		}
		if !wake.Sleep(ctx, reachInterval) {
			return "", err
		}
	}
}

// Describe adds to the facts of this node how others reach it.
func (p *Plane) Describe(f *api.NodeFacts) {
	address := p.currentAddress()
	f.Address = address.Host
	if port := p.proxy.RelayPort(); port > 0 {
		f.Relay = net.JoinHostPort(address.Host, strconv.FormatUint(uint64(port), 10))
	}
	if p.networks != nil {
		f.Plane = p.networks.facts(address.Host, p.Subnets(), p.cfg.Logger)
	} else {
		f.Plane = &api.PlaneFacts{Error: p.networksErr.Error()}
	}
	p.mu.Lock()
	f.Plane.Behind = p.behind
	p.mu.Unlock()
	f.Plane.OwnAddresses = address.Own
	f.Plane.AddressLost = address.Lost
	f.Plane.Closed = slices.Concat(p.proxy.ClosedPorts(), p.WithheldPorts())
	f.Plane.Disruption = p.recentDisruption()
}

// End stops the proxy process, which closes all forwarded connections, and removes orch's rules from the host's own
// firewall. Run must have returned.
func (p *Plane) End(ctx context.Context) error {
	err := p.proxy.End(ctx)
	if p.networks != nil {
		err = errors.Join(err, p.networks.admission.Remove(), p.networks.firewall.ResetPorts())
	}
	return err
}
