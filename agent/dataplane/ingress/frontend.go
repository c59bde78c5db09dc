package ingress

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/accesslog"
	"orch/agent/dataplane/rules"
	"orch/agent/dataplane/sockets"
	"orch/agent/dataplane/tracing"
	"orch/engine/api"
	"orch/internal/wake"
)

// frontend is one published port. Its mutex guards the fields below it.
type frontend struct {
	*backend // that its traffic goes to
	hostIP   string
	port     uint32
	address  string // hostIP:port
	protocol string
	inside   bool // the port is for tasks of this node, on an address that the host may not have yet
	logger   *slog.Logger
	sockets  *sockets.Set
	cancel   context.CancelFunc // stops listening; nil until Publisher.open
	tried    chan struct{}      // closed once it listens, or has failed to
	retired  atomic.Bool        // another process has taken over listening; open connections continue

	released     chan struct{}   // closed once it no longer has its port, after cancel
	markReleased func()          // closes released; it may be called again
	predecessors []chan struct{} // released of the frontends that had its port, as with another protocol

	isGateway func(netip.Addr) bool // of the publisher; nil unless the DNS server may use the port

	// http, https:
	certificates *certificates
	proxies      *proxies
	draining     *atomic.Bool
	logAccess    func(*accesslog.Entry)
	trace        func(*tracing.Span, *accesslog.Entry)
	tls          *tls.Config
	work         *sync.WaitGroup         // of the publisher: connections that tasks terminate outlive the listener
	published    atomic.Bool             // a service publishes the port, and gets what no rule takes
	routing      atomic.Pointer[routing] // nil: there are no rules
	ruleRoutes   []*api.Route            // with rules; guarded by the publisher's mutex, like byRule
	byRule       map[ruleKey]*backend
	limiters     *rules.Limiters // of the publisher
	auth         *authClient
	portals      *portals // of the publisher

	mu             sync.Mutex
	allowedClients netip.Prefix // clients that may connect; invalid: all
	listenError    string       // why it can't listen; "" if it can
}

// set replaces what the port leads to.
func (f *frontend) set(r *api.Route) {
	f.published.Store(true)
	f.mu.Lock()
	f.allowedClients, _ = netip.ParsePrefix(r.Only)
	f.mu.Unlock()
	f.backend.set(r)
}

// admits reports whether a client may connect.
func (f *frontend) admits(client netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.allowedClients.IsValid() || f.allowedClients.Contains(client.Unmap())
}

// isReservedForDNS reports whether the port belongs to the DNS server at this address of the host.
func (f *frontend) isReservedForDNS(local netip.Addr) bool {
	return f.isGateway != nil && f.isGateway(local)
}

// allowUnread removes Limits.Unread from a connection, which its listener has set.
func allowUnread(c socket) {
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 0)
	})
}

// gatedListener is a listener that closes the connections of clients that may not connect. It stays open
// while the host is out of file descriptors or memory: connections wait in its queue.
type gatedListener struct {
	net.Listener
	ctx   context.Context // ends with the listener
	front *frontend
}

// acceptPause is the pause after the host had no resources for a connection.
const acceptPause = 50 * time.Millisecond

// Accept implements net.Listener.
func (g gatedListener) Accept() (net.Conn, error) {
	for {
		c, err := g.Listener.Accept()
		if isExhausted(err) && wake.Sleep(g.ctx, acceptPause) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if a, ok := c.RemoteAddr().(*net.TCPAddr); ok && !g.front.admits(a.AddrPort().Addr()) {
			c.Close()
			continue
		}
		return c, nil
	}
}

// isExhausted reports whether an error says that the host or this process lacks resources for now, see accept(2).
func isExhausted(err error) bool {
	var no syscall.Errno
	return errors.As(err, &no) &&
		slices.Contains([]syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM}, no)
}
