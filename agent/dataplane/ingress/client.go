package ingress

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pires/go-proxyproto"

	"orch/agent/dataplane/rules"
)

// client is who has sent a request.
type client struct {
	address string // IP address, or unknownClient
	scheme  string // http | https
}

// unknownClient stands for an address that a load balancer didn't name (RFC 7239, section 6.2). It is in no network.
const unknownClient = "unknown"

// proxies are the load balancers before the nodes. They are trusted to name their clients: by the PROXY protocol, or by
// X-Forwarded-For and X-Forwarded-Proto. The zero value has none; it is safe for concurrent use.
type proxies struct {
	networks atomic.Pointer[rules.Networks]
}

func (p *proxies) set(cidrs []string) {
	p.networks.Store(new(rules.ParseNetworks(cidrs)))
}

// trusts reports whether an address is that of a load balancer.
func (p *proxies) trusts(address string) bool {
	all := p.networks.Load()
	return all != nil && all.Contain(address)
}

// client returns who has sent a request that arrived from an address. If that is a load balancer, the client is the
// last address in X-Forwarded-For that isn't one.
func (p *proxies) client(address, scheme string, forwardedFor, forwardedProto []byte) client {
	c := client{address, scheme}
	if !p.trusts(address) {
		return c
	}
	if equalFold(forwardedProto, "https") || equalFold(forwardedProto, "http") {
		c.scheme = string(bytes.ToLower(forwardedProto))
	}
	if len(forwardedFor) == 0 {
		return c // the load balancer's own request
	}
	for _, entry := range slices.Backward(strings.Split(string(forwardedFor), ",")) {
		c.address = forwardedAddress(strings.TrimSpace(entry))
		if !p.trusts(c.address) {
			break
		}
	}
	return c
}

// forwardedAddress returns the IP address in an entry of X-Forwarded-For, which may have brackets, a zone and a port.
func forwardedAddress(entry string) string {
	if inner, ok := strings.CutPrefix(entry, "["); ok && strings.HasSuffix(inner, "]") {
		entry = inner[:len(inner)-1]
	}
	a, err := netip.ParseAddr(entry)
	if err != nil {
		withPort, err := netip.ParseAddrPort(entry)
		if err != nil {
			return unknownClient
		}
		a = withPort.Addr()
	}
	return a.Unmap().WithZone("").String()
}

// proxyPreamble is a connection from a load balancer, after the header of the PROXY protocol.
type proxyPreamble struct {
	client net.Addr // nil: it sent no header
	read   []byte   // what arrived after the header
}

// readProxyHeader reads the header with which a load balancer may start a connection.
func readProxyHeader(ctx context.Context, c socket) (proxyPreamble, error) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	_ = c.SetReadDeadline(time.Now().Add(idleTimeout))
	in := bufio.NewReader(c)
	h, err := proxyproto.Read(in)
	if err != nil && !errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		return proxyPreamble{}, err
	}
	_ = c.SetReadDeadline(time.Time{})
	read, _ := in.Peek(in.Buffered())
	g := proxyPreamble{read: read}
	if h != nil && h.Command.IsProxy() {
		g.client = h.SourceAddr
	}
	return g, nil
}
