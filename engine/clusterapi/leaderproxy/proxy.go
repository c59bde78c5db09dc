// Package leaderproxy lets every engine accept every request: the leader serves it, others forward it to
// the leader together with the caller's identity.
package leaderproxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

// Forwarder is an http.Handler that serves requests on the leader. It may be used concurrently.
type Forwarder struct {
	Local http.Handler // this engine's services, behind access control
	// Leads reports whether this engine leads and is ready.
	Leads func() bool
	// Stalled, if set, reports whether this engine was elected but can't commit, so that it may never get ready.
	Stalled func() bool
	// Leader returns the leader's address if that is another engine, or "".
	Leader func() string
	// Why returns the reason why no engine leads, for operators.
	Why func() string
	// Transport sends requests to other engines with this engine's certificate.
	Transport http.RoundTripper
	Logger    *slog.Logger
}

const (
	// leaderTimeout is how long a request waits for a leader: several times the duration of an election.
	leaderTimeout = 4 * time.Second
	// pollEvery is the interval for checking whether there is a leader.
	pollEvery = 20 * time.Millisecond
	// maxPause limits the pause between attempts to reach the leader.
	maxPause = 500 * time.Millisecond
)

var errorWriter = connect.NewErrorWriter()

// ServeHTTP serves the request on this engine if it leads, or forwards it to the leader. While there is
// no leader, it answers requests that may be stale from this engine's state.
func (f *Forwarder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := limitBody(r); err != nil {
		_ = errorWriter.Write(w, r, err)
		return
	}
	switch {
	case f.Leads():
		f.Local.ServeHTTP(w, r)
		return
	case f.Stalled != nil && f.Stalled():
		if api.PolicyOf(r.URL.Path).GetStale() {
			w.Header().Set(api.StaleHeader, f.Why())
			f.Local.ServeHTTP(w, r)
		} else {
			f.fail(w, r, f.Why())
		}
		return
	case ca.Forwarded(r):
		err := connect.NewError(connect.CodeUnavailable, errors.New("the leader has just changed: try again"))
		err.Meta().Set(api.ReasonHeader, api.ReasonAgain)
		_ = errorWriter.Write(w, r, err)
		return
	}
	// None of these methods streams requests, so the body can be sent again.
	body, err := io.ReadAll(r.Body)
	if err != nil {
		_ = errorWriter.Write(w, r, err) // the body is too large, or the client is gone
		return
	}
	again := func() *http.Request {
		r := r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
		return r
	}
	stale := api.PolicyOf(r.URL.Path).GetStale()
	within := leaderTimeout
	if stale {
		within /= 2
	}
	ctx, cancel := context.WithTimeout(r.Context(), within)
	defer cancel()
	for between := pollEvery; ; between = min(2*between, maxPause) {
		leads, address := f.wait(ctx)
		switch {
		case leads:
			f.Local.ServeHTTP(w, again())
			return
		case address != "":
			err := f.pass(w, again(), address)
			if err == nil {
				return
			}
			// A leader that was never reached has changed nothing. Another one may replace it soon.
			if unreached(err) || stale {
				if wake.Sleep(ctx, between/2+rand.N(between)) {
					continue
				}
			}
			f.fail(w, r, "the leader, at "+address+", does not answer: "+err.Error())
			return
		case stale:
			w.Header().Set(api.StaleHeader, f.Why())
			f.Local.ServeHTTP(w, again())
			return
		default:
			f.fail(w, r, f.Why())
			return
		}
	}
}

// unreached reports whether a request failed before it was sent.
func unreached(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

func (f *Forwarder) fail(w http.ResponseWriter, r *http.Request, why string) {
	// A client that is gone needs no answer.
	_ = errorWriter.Write(w, r, connect.NewError(connect.CodeUnavailable, errors.New(why)))
}

// wait waits until there is a leader or ctx ends. It returns whether this engine leads, or else the
// leader's address, or "".
func (f *Forwarder) wait(ctx context.Context) (leads bool, address string) {
	for {
		if f.Leads() {
			return true, ""
		}
		if address := f.Leader(); address != "" {
			return false, address
		}
		if !wake.Sleep(ctx, pollEvery) {
			return false, ""
		}
	}
}

// pass forwards a request to another engine. An error means that no response was started.
func (f *Forwarder) pass(w http.ResponseWriter, r *http.Request, address string) (failed error) {
	caller := ca.From(r.Context())
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.Host = "https", address, ca.ServerName
			ca.PassOn(p.Out.Header, caller)
		},
		Transport: f.Transport, FlushInterval: -1,
		ErrorLog:     slog.NewLogLogger(f.Logger.Handler(), slog.LevelDebug),
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { failed = err },
	}
	proxy.ServeHTTP(w, r)
	return failed
}
