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
	// Why tells a caller why this engine has no leader.
	Why func(caller ca.Identity) string
	// CutOff, if set, reports whether other engines are known to have a leader that this one is cut off from.
	CutOff func() bool
	// NodeID identifies this engine in api.CutOffHeader.
	NodeID string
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
	if err := limitBody(w, r); err != nil {
		_ = errorWriter.Write(w, r, err)
		return
	}
	switch {
	case f.Leads():
		f.Local.ServeHTTP(w, r)
	case f.Stalled != nil && f.Stalled():
		f.serveWithoutLeader(w, r)
	case ca.Forwarded(r):
		// Another engine took this one for the leader. A request is forwarded only once.
		err := connect.NewError(connect.CodeUnavailable, errors.New("the leader has just changed: try again"))
		err.Meta().Set(api.ReasonHeader, api.ReasonAgain)
		_ = errorWriter.Write(w, r, err)
	default:
		f.serveThroughLeader(w, r)
	}
}

// serveThroughLeader waits for a leader, which may turn out to be this engine, and has it serve a request.
func (f *Forwarder) serveThroughLeader(w http.ResponseWriter, r *http.Request) {
	// No method that is forwarded streams its requests, so the body can be sent again.
	body, err := io.ReadAll(r.Body)
	if err != nil {
		_ = errorWriter.Write(w, r, err) // the body is too large, or the client is gone
		return
	}
	timeout := leaderTimeout
	if allowsStale(r) {
		timeout /= 2 // this engine can answer it without a leader, so it gives up on one sooner
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	for pause := pollEvery; ; pause = min(2*pause, maxPause) {
		attempt := withBody(r, body)
		leads, address := f.awaitLeader(ctx)
		if leads {
			f.Local.ServeHTTP(w, attempt)
			return
		}
		if address == "" {
			f.serveWithoutLeader(w, attempt)
			return
		}
		err := f.proxyTo(w, attempt, address)
		if err == nil {
			return
		}
		// Another leader may take over soon. The request can be repeated if it never arrived, or if it only reads.
		isRepeatable := isDialError(err) || allowsStale(r)
		why := "the leader, at " + address + ", does not answer: " + err.Error()
		if !isRepeatable {
			f.fail(w, r, why+"; it may have carried out the request, so check that before you repeat it")
			return
		}
		if !wake.Sleep(ctx, pause/2+rand.N(pause)) { // the time to wait for a leader is over
			f.fail(w, r, why)
			return
		}
	}
}

// serveWithoutLeader answers a request from this engine's state if its method allows that, and fails it otherwise.
func (f *Forwarder) serveWithoutLeader(w http.ResponseWriter, r *http.Request) {
	caller := ca.From(r.Context())
	// The header lets clients repeat the request. That is safe, because a change that may have reached a leader has
	// failed before it gets here.
	if f.CutOff != nil && f.CutOff() && caller.Verified {
		w.Header().Set(api.CutOffHeader, f.NodeID)
	}
	if !allowsStale(r) {
		f.fail(w, r, f.Why(caller))
		return
	}
	w.Header().Set(api.StaleHeader, f.Why(caller))
	f.Local.ServeHTTP(w, r)
}

// allowsStale reports whether a request only reads, and may be answered from a state that is out of date.
func allowsStale(r *http.Request) bool { return api.PolicyOf(r.URL.Path).GetStale() }

// withBody returns a copy of a request with a body that is yet to be read.
func withBody(r *http.Request, body []byte) *http.Request {
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	// With this, net/http sends the request again if a server that shuts down says that it hasn't processed it.
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	return r
}

// isDialError reports whether a request failed before it was sent.
func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

func (f *Forwarder) fail(w http.ResponseWriter, r *http.Request, why string) {
	// A client that is gone needs no answer.
	_ = errorWriter.Write(w, r, connect.NewError(connect.CodeUnavailable, errors.New(why)))
}

// awaitLeader waits until there is a leader or ctx ends. It returns whether this engine leads, or else the
// leader's address, or "".
func (f *Forwarder) awaitLeader(ctx context.Context) (leads bool, address string) {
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

// proxyTo forwards a request to another engine. An error means that no response was started.
func (f *Forwarder) proxyTo(w http.ResponseWriter, r *http.Request, address string) (failed error) {
	caller := ca.From(r.Context())
	// A FlushInterval of -1 passes on each message of a stream at once.
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "https", address
			p.Out.Host = ca.ServerName
			ca.ForwardIdentity(p.Out.Header, caller)
		},
		Transport: f.Transport, FlushInterval: -1,
		ErrorLog:     slog.NewLogLogger(f.Logger.Handler(), slog.LevelDebug),
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { failed = err },
	}
	proxy.ServeHTTP(w, r)
	return failed
}
