// Package registryhttp has what orch's clients of OCI registries share beyond oras: it keeps logins off connections
// that are neither verified nor exempt from that, and follows redirects to other registries. Its functions and methods
// may be called concurrently.
package registryhttp

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// connectTimeout limits looking up a name, and connecting to an address in an insecure range. Those are nearby.
const connectTimeout = 2 * time.Second

// InsecureRanges are the addresses that may be reached with plain HTTP or an unverified certificate.
type InsecureRanges []netip.Prefix

// Loopback has the addresses of this machine.
var Loopback = InsecureRanges{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// HasHost reports whether a host, which has no port, has addresses and all of them are in the ranges. That is the rule
// of isCIDRMatch in github.com/moby/moby, daemon/pkg/registry/config.go.
func (ranges InsecureRanges) HasHost(ctx context.Context, host string) bool {
	if len(ranges) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil || len(addresses) == 0 {
		return false
	}
	for _, address := range addresses {
		if !ranges.hasAddress(address) {
			return false
		}
	}
	return true
}

func (ranges InsecureRanges) hasAddress(address netip.Addr) bool {
	return slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Contains(address.Unmap()) })
}

// Transport returns the transport for a registry whose host, without a port, counts as being in the ranges. It only
// connects to that host within them. Token servers and the targets of redirects may be elsewhere: those are reached
// through verified, and get no credentials over plain HTTP.
func (ranges InsecureRanges) Transport(host string, verified *http.Transport) http.RoundTripper {
	return rangeTransport{ranges: ranges, registryHost: host, verified: verified}
}

type rangeTransport struct {
	ranges       InsecureRanges
	registryHost string
	verified     *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t rangeTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	host := request.URL.Hostname()
	if host == t.registryHost || t.ranges.HasHost(request.Context(), host) {
		return t.unverified(host).RoundTrip(request)
	}
	// The body of a request to a token server has the identity token.
	mayHaveCredentials := request.Header.Get("Authorization") != "" || request.Method == http.MethodPost
	if request.URL.Scheme != "https" && mayHaveCredentials {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, fmt.Errorf("refusing to send credentials to %s over plain HTTP", request.URL.Host)
	}
	return t.verified.RoundTrip(request)
}

// unverified returns a transport for one request to a host in the ranges.
func (t rangeTransport) unverified(host string) *http.Transport {
	transport := t.verified.Clone()
	transport.DisableKeepAlives = true
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	if address, err := netip.ParseAddr(host); err == nil && t.ranges.hasAddress(address) {
		return transport
	}
	// A name is resolved again for each connection, and may have another address by then. Only the dialer sees that
	// address, and it wouldn't if a proxy resolved the name.
	transport.Proxy = nil
	transport.DialContext = (&net.Dialer{Timeout: connectTimeout, Control: t.ranges.checkConnection}).DialContext
	return transport
}

// checkConnection is the Control function of a net.Dialer.
func (ranges InsecureRanges) checkConnection(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if !ranges.hasAddress(to.Addr()) {
		return fmt.Errorf("refusing an insecure connection to an address outside %v", ranges)
	}
	return nil
}
