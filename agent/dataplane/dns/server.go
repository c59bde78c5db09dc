// Package dns is a node's DNS server. It listens on this host's address in each network
// and answers the tasks there. A service's name resolves to its virtual address,
// "tasks.NAME" to its tasks in rotation, and "SLOT.NAME" to one task; each may be followed
// by ".STACK", and has to be for services of other stacks. A task finds itself under its
// service's name until it is ready. Other names are forwarded to the task's own resolvers,
// or else to the host's. Tasks of a Compose project also resolve the names that Compose
// gives, and on a network of Docker, their other names are forwarded to Docker's resolver.
package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"orch/agent/dataplane/sockets"
	"orch/engine/api"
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

	mu              sync.Mutex
	ctx             context.Context // of Run; nil before
	retired         bool
	work            sync.WaitGroup
	zones           map[string]*zone           // by network
	gateways        map[string]string          // network by address
	clients         map[string]*api.NameClient // by address
	namesChanged    chan struct{}              // closed by the next call of Names
	ports           []uint32                   // see ListenOn
	listening       map[string]*listener       // by address and port
	upstream        upstream                   // the host's resolvers
	customUpstreams map[string]*upstream       // of clients that have their own, by resolversOf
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
			own[key] = s.customUpstreams[key] // keeps its cache
			if own[key] == nil {
				own[key] = &upstream{exchange: s.upstream.exchange, fixed: c.Resolvers}
			}
		}
	}
	s.customUpstreams = own
	if s.namesChanged != nil {
		close(s.namesChanged)
	}
	s.namesChanged = make(chan struct{})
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

func resolversOf(c *api.NameClient) string { return strings.Join(c.GetResolvers(), " ") }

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
