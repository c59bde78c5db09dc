// Package dns is a node's DNS server. It listens on this host's address in each network
// and answers the tasks there. A service's name resolves to its virtual address,
// "tasks.NAME" to its tasks in rotation, and "SLOT.NAME" to one task; each may be followed
// by ".STACK", and has to be for services of other stacks. A task finds itself under its
// service's name until it is ready. Other names are forwarded to the task's own resolvers,
// or else to the host's. Tasks of a Compose project also resolve the names that Compose
// gives, and on a network of Docker, their other names are forwarded to Docker's resolver.
package dns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	port = "53"
	// ttl is that of answers, in seconds: tasks come and go.
	ttl = 1
	// holdTimeout is how long at most an answer is held until a new task can use the virtual address in it.
	holdTimeout = 2 * time.Second
	// listenRetryDelay is the pause before retrying a listener.
	listenRetryDelay = 2 * time.Second
	// checkName is what Check asks for. It is answered at once, so that the check needs no other resolver.
	checkName = "orch-check."
)

// Server answers the tasks on this host. Names may be called at any time; all methods are
// safe for concurrent use.
type Server struct {
	Logger *slog.Logger
	// Sockets provides the listening sockets; nil: the server opens its own.
	Sockets *sockets.Set
	// Resolvers is the file that lists the host's resolvers; "": /etc/resolv.conf.
	Resolvers string

	exchangeInside func(ctx context.Context, q *dns.Msg, namespace string) *dns.Msg // nil: exchangeInside

	mu        sync.Mutex
	ctx       context.Context // of Run; nil before
	retired   bool
	work      sync.WaitGroup
	zones     map[string]*zone           // by network
	gateways  map[string]string          // network by address
	clients   map[string]*api.NameClient // by address
	news      chan struct{}              // closed by the next call of Names
	ports     []uint32                   // see ListenOn
	listening map[string]*listener       // by address and port
	upstream  upstream                   // the host's resolvers
	own       map[string]*upstream       // of clients that have their own, by resolversOf
}

// listener serves one address.
type listener struct {
	cancel context.CancelFunc
	tried  chan struct{} // closed once it listens, or has failed to
	ended  chan struct{} // closed once its sockets are
}

// Start makes the server listen before it returns; Run must follow.
func (s *Server) Start(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.retired {
		s.ctx = ctx
	}
	s.listen()
}

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	s.Start(ctx)
	<-ctx.Done()
	s.mu.Lock()
	s.ctx = nil
	s.mu.Unlock()
	s.work.Wait()
	return ctx.Err()
}

// Names replaces all names. While the server runs, it returns once the server answers on
// all addresses, or has tried to listen.
func (s *Server) Names(n *api.Names) {
	for _, tried := range s.replace(n) {
		<-tried
	}
}

func (s *Server) replace(n *api.Names) (tried []chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.zones = map[string]*zone{}
	s.gateways = map[string]string{}
	s.clients = map[string]*api.NameClient{}
	for _, z := range n.Zones {
		s.zones[z.Network] = newZone(z)
		s.gateways[z.Gateway] = z.Network
	}
	own := map[string]*upstream{}
	for _, c := range n.Clients {
		s.clients[c.Address] = c
		if key := resolversOf(c); key != "" {
			own[key] = cmp.Or(s.own[key], &upstream{exchange: s.upstream.exchange, fixed: c.Resolvers})
		}
	}
	s.own = own
	if s.news != nil {
		close(s.news)
	}
	s.news = make(chan struct{})
	s.listen()
	for _, l := range s.listening {
		tried = append(tried, l.tried)
	}
	return tried
}

// ListenOn replaces the ports of the server; without any, it listens on 53. It returns once it has tried to listen on
// new ports, and has left the others.
func (s *Server) ListenOn(ports []uint32) {
	s.mu.Lock()
	if slices.Equal(s.ports, ports) {
		s.mu.Unlock()
		return
	}
	s.ports = ports
	done := s.listen()
	for _, l := range s.listening {
		done = append(done, l.tried)
	}
	s.mu.Unlock()
	for _, c := range done {
		<-c
	}
}

// IsGateway reports whether the queries of tasks arrive at an address and port, or would without their redirection.
func (s *Server) IsGateway(address netip.Addr, port uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, is := s.gateways[address.Unmap().String()]
	return is && (port == api.DNSPort || slices.Contains(s.ports, port))
}

// addresses returns the gateways by the addresses and ports to listen on; s.mu is held.
func (s *Server) addresses() map[string]string {
	all := map[string]string{}
	for gateway := range s.gateways {
		if len(s.ports) == 0 {
			all[net.JoinHostPort(gateway, port)] = gateway
		}
		for _, p := range s.ports {
			all[net.JoinHostPort(gateway, strconv.Itoa(int(p)))] = gateway
		}
	}
	return all
}

func resolversOf(c *api.NameClient) string { return strings.Join(c.GetResolvers(), " ") }

// listen starts and stops listeners to match the zones. It returns a channel for each one that it stops, which is
// closed once it has; s.mu is held.
func (s *Server) listen() (ended []chan struct{}) {
	if s.ctx == nil {
		return nil
	}
	if s.listening == nil {
		s.listening = map[string]*listener{}
	}
	wanted := s.addresses()
	if slices.Contains(s.ports, api.SpareDNSPort) { // even without gateways, nothing else may get it on all addresses
		wanted[net.JoinHostPort("127.0.0.1", strconv.Itoa(api.SpareDNSPort))] = ""
	}
	for address, gateway := range wanted {
		if s.listening[address] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(s.ctx)
		l := &listener{cancel, make(chan struct{}), make(chan struct{})}
		s.listening[address] = l
		s.work.Go(func() {
			defer close(l.ended)
			s.serve(ctx, address, gateway, sync.OnceFunc(func() { close(l.tried) }))
		})
	}
	for address, l := range s.listening {
		if _, is := wanted[address]; !is {
			l.cancel()
			delete(s.listening, address)
			ended = append(ended, l.ended)
		}
	}
	return ended
}

// serve answers on one address by UDP and TCP until ctx ends. It calls tried once it
// listens, or has failed to.
func (s *Server) serve(ctx context.Context, address, gateway string, tried func()) {
	logged := false
	defer tried()
	for ctx.Err() == nil {
		err := s.answerOn(ctx, address, gateway, tried)
		tried()
		if err != nil && ctx.Err() == nil {
			if !logged {
				logged = true
				s.Logger.Error("cannot answer DNS queries of tasks; retrying", "address", address, "error", err)
			}
			wake.Sleep(ctx, listenRetryDelay)
		}
	}
}

// answerOn is one attempt of serve. It calls up once both sockets are open.
func (s *Server) answerOn(ctx context.Context, address, gateway string, up func()) error {
	packets, err := s.Sockets.ListenPacket(ctx, "udp4", address, true)
	if err != nil {
		return err
	}
	defer packets.Close()
	streams, err := s.Sockets.Listen(ctx, "tcp4", address, true)
	if err != nil {
		return err
	}
	defer streams.Close()
	up()
	asked, cancel := context.WithCancel(context.WithoutCancel(ctx)) // questions in flight are still answered
	defer cancel()
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		host, _, _ := net.SplitHostPort(w.RemoteAddr().String())
		_, udp := w.RemoteAddr().(*net.UDPAddr)
		a := withEDNS(q, s.answer(asked, q, host, gateway))
		if udp {
			a.Truncate(maxResponseSize(q))
		}
		_ = w.WriteMsg(a)
	})
	servers := []*dns.Server{
		{PacketConn: packets, Handler: handler, ReadTimeout: time.Hour}, // by default it wakes up every 2 s
		{Listener: streams, Handler: handler},
	}
	failed := make(chan error, len(servers))
	for _, server := range servers {
		go func() { failed <- server.ActivateAndServe() }()
	}
	running := len(servers)
	select {
	case <-ctx.Done():
		err = nil
	case err = <-failed:
		running--
	}
	grace, endGrace := context.WithTimeout(asked, queryTimeout)
	defer endGrace()
	for _, server := range servers {
		_ = server.ShutdownContext(grace) // an error means that it never started, or has failed
	}
	packets.Close()
	streams.Close()
	for range running {
		<-failed
	}
	return err
}

// answer returns the response to a question that the client at from sent to the address gateway.
func (s *Server) answer(ctx context.Context, q *dns.Msg, from, gateway string) *dns.Msg {
	if len(q.Question) == 1 && q.Question[0].Name == checkName {
		return failure(q, dns.RcodeNameError)
	}
	if len(q.Question) != 1 || q.Opcode != dns.OpcodeQuery || q.Question[0].Qclass != dns.ClassINET {
		return failure(q, dns.RcodeNotImplemented)
	}
	ask := q.Question[0]
	name := strings.ToLower(strings.TrimSuffix(ask.Name, "."))
	hold := time.NewTimer(holdTimeout)
	defer hold.Stop()
	for {
		s.mu.Lock()
		zones, held, news := s.zonesOf(from, gateway)
		client := s.clients[from]
		resolvers := cmp.Or(s.own[resolversOf(client)], &s.upstream)
		s.mu.Unlock()
		found := lookup(zones, client, name)
		if found == nil && client.GetAsksDocker() {
			if client.Namespace == "" { // the task has only just started
				if awaitNews(ctx, news, hold) {
					continue
				}
				return failure(q, dns.RcodeServerFailure)
			}
			if a := s.askDocker(ctx, q, client.Namespace, zones); a != nil {
				return a
			}
		}
		if found == nil {
			if len(zones) == 0 { // the client is on none of this node's networks
				return failure(q, dns.RcodeRefused)
			}
			if areAllInternal(zones) {
				return failure(q, dns.RcodeNameError)
			}
			return resolvers.ask(ctx, q, s.Resolvers)
		}
		// A task may ask before its namespace has the rules for virtual addresses. Its first connection would fail.
		if held && found.virtual && awaitNews(ctx, news, hold) {
			continue
		}
		found.preferSelf(zones, from)
		return found.reply(q)
	}
}

// awaitNews reports whether the names change before the time for which an answer is held is over.
func awaitNews(ctx context.Context, news <-chan struct{}, hold *time.Timer) bool {
	select {
	case <-news:
		return true
	case <-hold.C:
	case <-ctx.Done():
	}
	return false
}

// zonesOf returns the zones of the networks that a client is on, that of the gateway first.
// held reports whether virtual addresses don't work for the client yet, and news is closed
// when that may have changed; s.mu is held.
func (s *Server) zonesOf(from, gateway string) (zones []*zone, held bool, news chan struct{}) {
	here := s.gateways[gateway]
	z, c := s.zones[here], s.clients[from]
	// The address of a client that isn't in the table yet shows which network it is on.
	if z != nil && (isInSubnet(from, z.Subnet) || slices.Contains(c.GetNetworks(), here)) {
		zones = append(zones, z)
	}
	if c != nil {
		held = c.Held
		for _, n := range c.Networks {
			if z := s.zones[n]; n != here && z != nil {
				zones = append(zones, z)
			}
		}
	}
	return zones, held, s.news
}

// Retire stops the server for good, as another process now answers on the same sockets.
// It returns once all questions in flight are answered.
func (s *Server) Retire() {
	s.mu.Lock()
	s.ctx, s.retired = nil, true
	for _, l := range s.listening {
		l.cancel()
	}
	s.mu.Unlock()
	s.work.Wait()
}

// Check queries each of the server's own addresses and returns how many answer.
func (s *Server) Check(ctx context.Context) (n int, err error) {
	s.mu.Lock()
	addresses := slices.Sorted(maps.Keys(s.addresses()))
	s.mu.Unlock()
	for _, g := range addresses {
		if !isAssigned(g) { // the network's first task is still waiting, for example for its volume
			continue
		}
		q := new(dns.Msg).SetQuestion(checkName, dns.TypeSOA)
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		c := dns.Client{Timeout: queryTimeout}
		if _, _, err := c.ExchangeContext(ctx, q, g); err != nil {
			cancel()
			return n, fmt.Errorf("no answer on %s: %w", g, err)
		}
		cancel()
		n++
	}
	return n, nil
}

// isAssigned reports whether an interface of this host has the IP of an address.
func isAssigned(address string) bool {
	ip, _, _ := net.SplitHostPort(address)
	c, err := net.ListenPacket("udp", net.JoinHostPort(ip, "0"))
	if err == nil {
		c.Close()
	}
	return !errors.Is(err, syscall.EADDRNOTAVAIL)
}

// isInSubnet reports whether an address is in a subnet.
func isInSubnet(address, subnet string) bool {
	a, err1 := netip.ParseAddr(address)
	p, err2 := netip.ParsePrefix(subnet)
	return err1 == nil && err2 == nil && p.Contains(a.Unmap())
}

// areAllInternal reports whether all zones are those of internal networks.
func areAllInternal(zones []*zone) bool {
	return !slices.ContainsFunc(zones, func(z *zone) bool { return !z.Internal })
}

func failure(q *dns.Msg, code int) *dns.Msg {
	a := new(dns.Msg)
	a.SetRcode(q, code)
	return a
}
