// Package enginepool provides an HTTP client for a cluster that connects to whichever engine answers. The
// client may be used concurrently.
package enginepool

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/engine/security/ca"
)

// URL is the base URL for requests of clients from New, whichever engine answers.
const URL = "https://" + ca.ServerName

const (
	// stagger is the delay before the next address is tried in parallel.
	stagger = 150 * time.Millisecond
	// dialTimeout is the time limit for all addresses together.
	dialTimeout = 5 * time.Second
	// pingAfter is the silence after which a connection is pinged, and the time limit for the answer.
	pingAfter = 2 * time.Second
)

// New returns an HTTP/2 client that connects to the first engine that answers. It tries the last one that
// answered first. addresses returns the engines' addresses, host:port, and is called for each connection.
func New(addresses func() []string, config *tls.Config) *http.Client {
	d := &dialer{addresses: addresses, config: config}
	return &http.Client{Transport: &http.Transport{
		DialTLSContext: d.dial, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute,
		HTTP2: &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingAfter},
	}}
}

// Try returns why no engine completes a TLS handshake at any of the addresses, or nil.
func Try(ctx context.Context, addresses func() []string, config *tls.Config) error {
	conn, err := (&dialer{addresses: addresses, config: config}).dial(ctx, "", "")
	if err == nil {
		conn.Close()
	}
	return err
}

// SilenceError reports that the addresses neither accepted nor refused a connection in time.
type SilenceError struct {
	Addresses []string
	Err       error // of the context
}

func (e *SilenceError) Error() string {
	return fmt.Sprintf("no engine answers (%s): %v", strings.Join(e.Addresses, ", "), e.Err)
}

// Unwrap returns the context's error.
func (e *SilenceError) Unwrap() error { return e.Err }

type dialer struct {
	addresses func() []string
	config    *tls.Config

	mu   sync.Mutex
	last string
}

// attempt is the result of dialing one address.
type attempt struct {
	address string
	conn    net.Conn
	err     error
}

// dial returns the first connection that succeeds. It tries one more address after each failure and each stagger.
func (d *dialer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	all := d.ordered()
	if len(all) == 0 {
		return nil, errors.New("no engine's address is known")
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	tick := time.NewTicker(stagger)
	defer tick.Stop()
	results := make(chan attempt)
	untried := all
	var failures []string
	for len(failures) < len(all) {
		if len(untried) > 0 {
			go d.try(ctx, untried[0], results) // ends with ctx at the latest
			untried = untried[1:]
		}
		select {
		case <-ctx.Done():
			return nil, &SilenceError{all, ctx.Err()}
		case <-tick.C: // the attempts so far go on, and the next address joins them
		case result := <-results:
			if result.err == nil {
				d.mu.Lock()
				d.last = result.address
				d.mu.Unlock()
				return result.conn, nil
			}
			failures = append(failures, result.address+": "+plain(result.err))
		}
	}
	return nil, errors.New("no engine answers: " + strings.Join(failures, "; "))
}

// try dials an address and sends the result. It closes a connection that dial no longer waits for.
func (d *dialer) try(ctx context.Context, address string, results chan<- attempt) {
	conn, err := (&tls.Dialer{Config: d.config}).DialContext(ctx, "tcp", address)
	select {
	case results <- attempt{address, conn, err}:
	case <-ctx.Done():
		if conn != nil {
			conn.Close()
		}
	}
}

// plain returns err without the address, which the message has already.
func plain(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err.Error()
	}
	return err.Error()
}

// ordered returns the addresses, starting with the one that answered last.
func (d *dialer) ordered() []string {
	all := slices.Clone(d.addresses())
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.Index(all, d.last); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}
