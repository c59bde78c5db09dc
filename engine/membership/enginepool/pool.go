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

type answer struct {
	address string
	conn    net.Conn
	err     error
}

func (d *dialer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	all := d.ordered()
	if len(all) == 0 {
		return nil, errors.New("no engine's address is known")
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	answers := make(chan answer)
	begun, ended := 0, 0
	begin := func() {
		address := all[begun]
		begun++
		go func() { // ends with ctx at the latest
			conn, err := (&tls.Dialer{Config: d.config}).DialContext(ctx, "tcp", address)
			select {
			case answers <- answer{address, conn, err}:
			case <-ctx.Done():
				if conn != nil {
					conn.Close()
				}
			}
		}()
	}
	begin()
	tick := time.NewTicker(stagger)
	defer tick.Stop()
	var failed []string
	for {
		select {
		case <-ctx.Done():
			return nil, &SilenceError{all, ctx.Err()}
		case <-tick.C:
			if begun < len(all) {
				begin()
			}
		case a := <-answers:
			if a.err == nil {
				d.mu.Lock()
				d.last = a.address
				d.mu.Unlock()
				return a.conn, nil
			}
			ended++
			failed = append(failed, a.address+": "+plain(a.err))
			if begun < len(all) {
				begin()
			} else if ended == begun {
				return nil, errors.New("no engine answers: " + strings.Join(failed, "; "))
			}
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

func (d *dialer) ordered() []string {
	all := slices.Clone(d.addresses())
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.Index(all, d.last); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}
