package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/accesslog"
	"orch/agent/dataplane/dns"
	"orch/agent/dataplane/ingress"
	"orch/agent/dataplane/relay"
	"orch/agent/dataplane/sockets"
	"orch/agent/dataplane/tracing"
	"orch/agent/dataplane/transparent"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/child"
	"orch/internal/unixsocket"
	"orch/internal/wake"
)

// maintainInterval is how often a process checks whether its folder still exists: without it, no agent
// could ever reach the process.
const maintainInterval = 2 * time.Second

// Main runs child.Proxy. Its arguments are its folder, its number and the number of its predecessor.
func Main(wallet Wallet, args []string) error {
	return child.Detach(args, func(args []string, up func() bool) error {
		if len(args) != 3 {
			return errors.New("only the agent starts the proxy process")
		}
		number, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		before, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		debug.SetGCPercent(50) // trades some CPU time for a smaller heap
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, unix.SIGTERM)
		ctx, cancel := context.WithCancel(context.Background())
		go func() { <-signals; cancel() }()
		return serve(ctx, wallet, args[0], number, before, up)
	})
}

// process is the proxy process.
type process struct {
	wallet    Wallet
	hub       *hub
	log       *slog.Logger
	sockets   *sockets.Set
	ports     *ingress.Publisher
	names     *dns.Server
	remote    *relay.Client
	relay     *relay.Server
	meshRelay *forwarder
	sources   transparent.Sources
	end       context.CancelFunc

	publishing sync.Mutex // serializes publish

	mu        sync.Mutex
	ctx       context.Context
	published *api.Published
	nodes     map[string]string // addresses of their relays, by node id
	tasks     map[taskPort]*api.RelayTask
	port      uint32 // of the relay; 0: it doesn't listen yet
	retired   bool
	settled   bool // the inherited sockets that aren't used have been closed
}

type taskPort struct {
	task string
	port uint32
}

// errAbandoned ends a process whose agent has stopped waiting for it, and so would never configure it.
var errAbandoned = errors.New("no agent waits for this process")

// serve runs the proxy process with this number until ctx ends or, after it has retired, its last
// connection. It takes over the sockets of the process with number before, unless that is 0.
func serve(ctx context.Context, wallet Wallet, dir string, number, before int, up func() bool) error {
	lock, err := claim(dir, number)
	if err != nil {
		return err
	}
	defer lock.Close()
	p := &process{wallet: wallet, hub: &hub{}, sockets: &sockets.Set{}}
	p.log = slog.New(p.hub)
	p.meshRelay = &forwarder{sockets: p.sockets, log: p.log, file: filepath.Join(dir, "forwarded.json")}
	if before > 0 {
		if err := p.takeOver(ctx, dir, before); err != nil {
			return fmt.Errorf("cannot take over from the previous proxy process: %w", err)
		}
		p.meshRelay.loadState()
	}
	requests, err := unixsocket.Listen("unix", dir, requestSocket(number))
	if err != nil {
		return err
	}
	defer requests.Close()
	giving, err := unixsocket.Listen("unixpacket", dir, handoffSocket(number))
	if err != nil {
		return err
	}
	defer giving.Close()
	files := []string{filepath.Join(dir, requestSocket(number)), filepath.Join(dir, handoffSocket(number))}
	defer func() {
		for _, f := range files {
			_ = os.Remove(f)
		}
	}()
	ctx, p.end = context.WithCancel(ctx)
	defer p.end()
	p.ctx = ctx
	access := accesslog.New(&accesslog.File{Path: filepath.Join(dir, accessFile)})
	traces := &tracing.Exporter{Logger: p.log}
	p.assemble(dir, access, traces)
	defer p.remote.Close()
	var parts sync.WaitGroup
	defer parts.Wait()
	p.ports.Start(ctx) // before the goroutine of Run, as requests may arrive first
	p.names.Start(ctx)
	// The access log and the traces outlast the ports, so that they get the last requests.
	logging, stopLogging := context.WithCancel(context.WithoutCancel(ctx))
	parts.Go(func() {
		defer stopLogging()
		p.ports.Run(ctx)
	})
	parts.Go(func() { access.Run(logging) })
	parts.Go(func() { traces.Run(logging) })
	parts.Go(func() { p.names.Run(ctx) })
	parts.Go(func() { p.serveHandoffs(ctx, giving) })
	parts.Go(func() { p.maintain(ctx, files[0]) })
	return p.serveAgent(ctx, requests, up)
}

// assemble creates the ingress, the DNS server and both sides of the relay. It starts none of them.
func (p *process) assemble(dir string, access *accesslog.Log, traces *tracing.Exporter) {
	p.names = &dns.Server{Logger: p.log, Sockets: p.sockets}
	p.ports = &ingress.Publisher{
		Logger: p.log, Sockets: p.sockets, Dial: p.dial, Ended: p.hub.ended, Closed: p.hub.portsChanged,
		LogAccess: access.Add, Trace: traces.Add, AwaitedChanged: p.hub.awaitedChanged, IsGateway: p.names.IsGateway,
	}
	p.hub.closed, p.hub.awaited = p.ports.ClosedPorts, p.ports.Awaited
	p.remote = &relay.Client{TLS: p.wallet.Client, Address: p.relayOf}
	p.relay = &relay.Server{
		TLS: p.wallet.Server(), Peer: p.peer, Lookup: p.lookup, Moved: p.hub.moved, Logger: p.log,
		Transparent: p.lookupTransparent,
		Agent:       func(ctx context.Context, node string) (net.Conn, error) { return dialAgent(ctx, dir, node) },
	}
}

// serveAgent serves the agent's requests. up tells the agent that the process has started, and reports whether it still
// waits for that. When serveAgent returns, ctx has ended, so the caller can wait for the other parts.
func (p *process) serveAgent(ctx context.Context, requests net.Listener, up func() bool) error {
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewCarrierServiceHandler(service{p}, apiconnect.Uncompressed()))
	server := &http.Server{
		Handler: mux, ReadHeaderTimeout: 10 * time.Second,
		ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if !up() {
		p.end()
		return errAbandoned
	}
	err := server.Serve(requests)
	if ctx.Err() == nil {
		p.end()
		return err
	}
	return nil
}

// maintain ends the process when the file of its socket is gone, and retries what has failed.
func (p *process) maintain(ctx context.Context, file string) {
	for wake.Sleep(ctx, wake.Aligned(maintainInterval)) {
		if _, err := os.Lstat(file); errors.Is(err, os.ErrNotExist) {
			p.end()
			return
		}
		p.meshRelay.retry(ctx)
	}
}

// publish applies changes of what is published, unless the agent has given up on this request. After a timeout, the
// agent sends everything again. That request may overtake this one, whose older changes must not be applied on top of
// it.
func (p *process) publish(ctx context.Context, q *api.PublishRequest) {
	p.publishing.Lock()
	defer p.publishing.Unlock()
	if ctx.Err() != nil {
		return
	}
	p.mu.Lock()
	all := applyChanges(p.published, q)
	p.published = all
	p.nodes, p.tasks = map[string]string{}, map[taskPort]*api.RelayTask{}
	for _, n := range all.Nodes {
		p.nodes[n.Id] = n.Relay
	}
	for _, t := range all.Reachable {
		p.tasks[taskPort{t.TaskId, t.Port}] = t
	}
	port := p.port
	p.mu.Unlock()
	p.meshRelay.serve(p.ctx, port, all.Forwarded)
	if err := p.ports.Certify(all.Certificates); err != nil {
		p.log.Error("some routes have no HTTPS", "error", err)
	}
	p.ports.Trust(all.TrustedProxies)
	p.ports.Drain(all.Draining)
	p.ports.SetTicketKeys(all.TicketKeys)
	p.names.ListenOn(all.DnsPorts) // first, as it may free port 53
	p.ports.Publish(all.Routes)
}

// resolve replaces the names. The first time, it closes inherited sockets that aren't used. The agent sends names
// last (see Proxy.configure), so everything that needs such a socket has taken it by then.
func (p *process) resolve(n *api.Names) {
	p.names.Names(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.settled {
		p.settled = true
		p.sockets.Settle()
	}
}
