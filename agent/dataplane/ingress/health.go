package ingress

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

// Load balancers in front of the nodes ask each node whether it wants requests. The answer says nothing about services:
// every node reaches the same tasks, so a broken service would take all nodes out.

const healthPath = "/.well-known/orch/health"

var (
	healthy  = &refusal{status: http.StatusOK, text: "ok", fields: []string{"Cache-Control: no-store"}, keepsConn: true}
	draining = &refusal{
		status: http.StatusServiceUnavailable, text: "draining", fields: []string{"Cache-Control: no-store"},
		keepsConn: true,
	}
)

// Drain sets whether the health path fails. Requests are served either way.
func (p *Publisher) Drain(isDraining bool) { p.draining.Store(isDraining) }

// health returns the response to a request for the health path, or nil for another target.
func (f *frontend) health(target []byte) *refusal {
	rest, hasPrefix := bytes.CutPrefix(target, []byte(healthPath))
	isHealthPath := hasPrefix && (len(rest) == 0 || rest[0] == '?')
	switch {
	case !isHealthPath:
		return nil
	case f.draining.Load():
		return draining
	}
	return healthy
}

// isNameless reports whether a TLS client asks for no host name, as load balancers do that only know a node's address.
func isNameless(hello *tls.ClientHelloInfo) bool {
	if hello.ServerName == "" {
		return true
	}
	_, err := netip.ParseAddr(hello.ServerName)
	return err == nil
}

// nameless is the self-signed certificate for such clients. It reveals none of the cluster's host names.
type nameless struct {
	mu     sync.Mutex
	pair   *tls.Certificate
	renews time.Time
}

func (n *nameless) certificate() (*tls.Certificate, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if now := time.Now(); now.After(n.renews) {
		pair, err := selfSigned("no host name (SNI)", "orch.invalid")
		if err != nil {
			return nil, err
		}
		n.pair, n.renews = pair, now.Add(30*time.Minute) // half of its lifetime
	}
	return n.pair, nil
}
