package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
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

// lookEvery is how often a process checks whether its folder still exists: without it, no agent
// could ever reach the process.
const lookEvery = 2 * time.Second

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
		debug.SetGCPercent(50)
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
	settled   bool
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
		p.meshRelay.read()
	}
	asks, err := unixsocket.Listen("unix", dir, requestSocket(number))
	if err != nil {
		return err
	}
	defer asks.Close()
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
	p.ports = &ingress.Publisher{
		Logger: p.log, Sockets: p.sockets, Dial: p.dial, Ended: p.hub.ended, Closed: p.hub.portsChanged,
		LogAccess: access.Add, Trace: traces.Add, AwaitedChanged: p.hub.awaitedChanged,
	}
	p.hub.closed, p.hub.awaited = p.ports.ClosedPorts, p.ports.Awaited
	p.names = &dns.Server{Logger: p.log, Sockets: p.sockets}
	p.ports.IsGateway = p.names.IsGateway
	p.remote = &relay.Client{TLS: wallet.Client, Address: p.relayOf}
	defer p.remote.Close()
	p.relay = &relay.Server{
		TLS: wallet.Server(), Peer: p.peer, Lookup: p.lookup, Moved: p.hub.moved, Logger: p.log,
		Transparent: p.lookupTransparent,
		Agent:       func(ctx context.Context, node string) (net.Conn, error) { return dialAgent(ctx, dir, node) },
	}
	var parts sync.WaitGroup
	defer parts.Wait()
	p.ports.Start(ctx) // before the goroutine of Run, as requests may arrive first
	p.names.Start(ctx)
	logging, logged := context.WithCancel(context.WithoutCancel(ctx))
	parts.Go(func() {
		defer logged() // with the last request
		p.ports.Run(ctx)
	})
	parts.Go(func() { access.Run(logging) })
	parts.Go(func() { traces.Run(logging) })
	parts.Go(func() { p.names.Run(ctx) })
	parts.Go(func() { p.give(ctx, giving) })
	parts.Go(func() { p.look(ctx, files[0]) })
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
	if err := server.Serve(asks); ctx.Err() == nil {
		p.end()
		return err
	}
	return nil
}

// handoffWithin is how long the previous process has to send its listening sockets.
const handoffWithin = 3 * time.Second

// takeOver receives the listening sockets of the previous process. If that hangs, they are copied
// from it: it keeps its open connections, and may go on with them later.
func (p *process) takeOver(ctx context.Context, dir string, before int) error {
	handoff, cancel := context.WithTimeout(ctx, handoffWithin)
	defer cancel()
	c, err := unixsocket.Dial(handoff, "unixpacket", dir, handoffSocket(before))
	if err != nil {
		return err
	}
	from := c.(*net.UnixConn)
	defer from.Close()
	pid, err := sockets.Owner(from)
	if err != nil {
		return err
	}
	defer context.AfterFunc(handoff, func() { _ = from.SetDeadline(time.Unix(1, 0)) })()
	err = p.sockets.Take(from)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if handoff.Err() == nil {
		return err
	}
	if err := p.sockets.Copy(pid); err != nil {
		return fmt.Errorf("process %d hangs, and its sockets can't be copied: %w; "+
			"`kill -9 %[1]d` frees its ports and closes its connections", pid, err)
	}
	return nil
}

// give sends the listening sockets to every successor that connects.
func (p *process) give(ctx context.Context, l net.Listener) {
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		p.meshRelay.write()
		_ = c.SetDeadline(time.Now().Add(within)) // a successor that hangs doesn't block others
		if err := p.sockets.Give(c.(*net.UnixConn)); err != nil {
			p.log.Warn("cannot send the listening sockets to a successor", "error", err)
		}
		c.Close()
	}
}

// look ends the process when the file of its socket is gone, and retries what has failed.
func (p *process) look(ctx context.Context, file string) {
	for wake.Sleep(ctx, lookEvery) {
		if _, err := os.Lstat(file); errors.Is(err, os.ErrNotExist) {
			p.end()
			return
		}
		p.meshRelay.again(ctx)
	}
}

// retire stops listening, and ends the process once no connection is left.
func (p *process) retire() {
	p.mu.Lock()
	was := p.retired
	p.retired = true
	ctx := p.ctx
	p.mu.Unlock()
	if was {
		return
	}
	go func() { // ends at the latest with the process
		var all sync.WaitGroup
		all.Go(p.ports.Retire)
		all.Go(p.names.Retire)
		all.Go(func() { p.relay.Retire(ctx) })
		p.meshRelay.end()
		all.Wait()
		p.end()
	}()
}

// admit takes new credentials. The first time, it opens the relay.
func (p *process) admit(a *api.Admission) (port uint32, err error) {
	if err := p.wallet.Admit(a); err != nil {
		return 0, err
	}
	p.ports.Identify(a.Roots)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.port > 0 || p.retired {
		return p.port, nil
	}
	var l net.Listener
	for _, port := range []uint32{a.Port, 0} {
		if l, err = p.sockets.Listen(p.ctx, "tcp", ":"+strconv.FormatUint(uint64(port), 10), false); err == nil {
			break
		}
		p.log.Warn("the relay's port is taken; using another one, which firewalls may block",
			"port", port, "error", err)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot listen for connections of other nodes: %w", err)
	}
	p.port = uint32(l.Addr().(*net.TCPAddr).Port)
	go p.serveRelay(l)
	return p.port, nil
}

// serveRelay serves the relay until the process ends or retires. After a failure it listens again on the same
// port, which other nodes know.
func (p *process) serveRelay(l net.Listener) {
	address := ":" + strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	logged := ""
	for {
		var err error
		if l == nil {
			l, err = p.sockets.Listen(p.ctx, "tcp", address, false)
		}
		if err == nil {
			err = p.relay.Serve(p.ctx, l)
			l = nil
		}
		if p.ctx.Err() != nil || errors.Is(err, http.ErrServerClosed) {
			return
		}
		if text := err.Error(); text != logged {
			logged = text
			p.log.Error("the relay failed; retrying (other nodes can't reach the tasks here)", "error", err)
		}
		if !wake.Sleep(p.ctx, lookEvery) {
			return
		}
		p.mu.Lock()
		retired := p.retired
		p.mu.Unlock()
		if retired {
			return
		}
	}
}

// publish applies changes of what is published, unless the agent has given up on this request: then
// it sends everything again, which may be in effect already.
func (p *process) publish(ctx context.Context, q *api.PublishRequest) {
	p.publishing.Lock()
	defer p.publishing.Unlock()
	if ctx.Err() != nil {
		return
	}
	p.mu.Lock()
	all := follow(p.published, q)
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
	p.ports.Resume(all.TicketKeys)
	p.names.ListenOn(all.DnsPorts) // first, as it may free port 53
	p.ports.Publish(all.Routes)
}

// resolve replaces the names. The first time, it closes inherited sockets that aren't used.
func (p *process) resolve(n *api.Names) {
	p.names.Names(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.settled {
		p.settled = true
		p.sockets.Settle()
	}
}

func (p *process) dial(ctx context.Context, t *api.Target) (net.Conn, error) {
	network := "tcp"
	if t.Udp {
		network = "udp"
	}
	return p.remote.Connect(ctx, network, t.Node, t.TaskId, t.Port)
}

func (p *process) relayOf(node string) (address string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	address = p.nodes[node]
	return address, address != ""
}

// peer returns the node at the other end, or "" if it isn't in the cluster: a certificate is
// valid for longer than its node's membership.
func (p *process) peer(s *tls.ConnectionState) string {
	node := p.wallet.Node(s)
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.nodes[node]; known {
		return node
	}
	return ""
}

func (p *process) lookup(task string, port uint32) (address string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t, ok := p.tasks[taskPort{task, port}]
	return t.GetAddress(), ok
}

func (p *process) lookupTransparent(task string, port uint32, client netip.Addr) (string, netip.Addr, bool) {
	p.mu.Lock()
	t := p.tasks[taskPort{task, port}].GetTransparent()
	p.mu.Unlock()
	if t == nil {
		return "", netip.Addr{}, false
	}
	return t.Address, p.sources.Relayed(client, t), true
}
