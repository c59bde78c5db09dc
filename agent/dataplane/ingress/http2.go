package ingress

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// mostFrame is the maximum size in bytes of a client's frame: the least that is allowed (RFC 9113, section 4.2). A
// connection reserves it as soon as a frame starts, and net/http would allow 1 MiB.
const mostFrame = 16 << 10

// http2 serves the connections that turn out to be HTTP/2, and forwards their requests by HTTP/2
// to tasks that support it.
type http2 struct {
	front   *frontend
	handoff *handoffListener
	server  *http.Server
	tasks   http.Transport
	grpc    http.Transport // for gRPC, without a limit on the time to the response
	old     *translator    // for tasks that only speak HTTP/1
	served  chan struct{}
}

func newHTTP2(f *frontend, l net.Listener, old *translator) *http2 {
	two := &http2{front: f, old: old, served: make(chan struct{})}
	two.handoff = &handoffListener{Listener: l, conns: make(chan net.Conn), done: make(chan struct{})}
	only2 := new(http.Protocols)
	only2.SetUnencryptedHTTP2(true)
	toTasks := *only2
	toTasks.SetHTTP2(true) // over TLS
	two.tasks = http.Transport{
		DialContext: two.dial, IdleConnTimeout: unusedFor, DisableCompression: true, Protocols: &toTasks,
		DialTLSContext:        two.dialTLS,
		ResponseHeaderTimeout: f.limits.Silence,
	}
	two.grpc = http.Transport{ // streams may be silent until their own deadline
		DialContext: two.dial, IdleConnTimeout: unusedFor, DisableCompression: true, Protocols: &toTasks,
		DialTLSContext: two.dialTLS,
	}
	errors := slog.NewLogLogger(f.logger.Handler(), slog.LevelDebug)
	two.server = &http.Server{
		Handler: two, Protocols: only2, ErrorLog: errors, DisableGeneralOptionsHandler: true,
		ReadHeaderTimeout: f.limits.Request, IdleTimeout: f.limits.Idle, MaxHeaderBytes: mostHeader,
		HTTP2: &http.HTTP2Config{MaxReadFrameSize: mostFrame},
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if s, is := c.(*maskingConn).Conn.(*resumed).Conn.(*secured); is && s.peer != nil {
				return context.WithValue(ctx, peerKey{}, s.peer)
			}
			return ctx
		},
	}
	go func() { _ = two.server.Serve(two.handoff); close(two.served) }()
	return two
}

// end returns once no request is in flight, or conns ends.
func (two *http2) end(conns context.Context) {
	if two.front.retired.Load() {
		two.handoff.wait(conns)
	}
	_ = two.server.Shutdown(conns)
	two.server.Close()
	<-two.served
	two.tasks.CloseIdleConnections()
	two.grpc.CloseIdleConnections()
	two.old.end()
}

// checkTargetHTTP2 refuses what HTTP/1 would. net/http accepts a path in :authority, which a task would take for the
// start of the request's path, while rules only see :path.
func checkTargetHTTP2(r *http.Request) *refusal {
	method, target := []byte(r.Method), []byte(r.RequestURI)
	switch refused := checkLine(method, target); {
	case refused != nil:
		return refused
	case !isLocalTarget(method, target):
		return errRequestLine
	case r.Host == "" || !only(&hostname, []byte(r.Host)):
		return errHost
	}
	return nil
}

type peerKey struct{}

// peerOf returns the client of an HTTP/2 request, or nil if it wasn't asked for a certificate.
func peerOf(ctx context.Context) *rules.Peer {
	p, _ := ctx.Value(peerKey{}).(*rules.Peer)
	return p
}

// errLate is the reason why a request ends whose response didn't start in the time that its rule allows.
var errLate = &refusal{status: http.StatusGatewayTimeout, text: "the task did not answer in time"}

type (
	targetKey struct{} // the target to connect to
	startKey  struct{} // the time at which the request arrived
)

// undialed is the error of a failed dial.
type undialed struct{ error }

func (two *http2) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	c, err := two.front.reach(ctx, ctx.Value(targetKey{}).(*api.Target))
	if err != nil {
		return nil, undialed{err}
	}
	return c, nil
}

// roundTrip sends a request to a task, and waits for the head of the final response.
func (two *http2) roundTrip(r *http.Request) (*http.Response, error) {
	to := routeOf(r.Context())
	defer to.visit.answered()
	c := &call{http2: two, request: r, to: to.to, late: to.late, lateAfter: to.lateAfter}
	target, err := c.to.forward(r.Context(), c)
	rec := to.record
	if errors.Is(err, errOnlyHTTP1) {
		r.Header.Set(schemeField, to.from.scheme)
		a, err := two.old.RoundTrip(at(r, r.Context(), c.to.name))
		if err == nil {
			err = failureIn(a)
		}
		if err != nil {
			return nil, err
		}
		rec.translated(a)
		return a, nil
	}
	if err != nil {
		return nil, err
	}
	rec.answeredBy(target.TaskId)
	c.to.stick(c, c.response.Header, target.TaskId, to.from.scheme)
	c.response.Body = &answered{ReadCloser: c.response.Body, call: c, target: target}
	return c.response, nil
}

// call is a request of an HTTP/2 client.
type call struct {
	*http2
	to       *backend
	request  *http.Request
	response *http.Response
	cancel   context.CancelFunc
	copy     *duplicate // nil: the new version gets no copy of the request

	late      *pause // as in route, like lateAfter
	lateAfter time.Duration
}

func (c *call) gone() bool       { return c.request.Context().Err() != nil }
func (c *call) duplicated() bool { return c.copy.exists() }

func (c *call) safe() bool {
	return safeMethod(c.request.Method) && (c.request.Body == nil || c.request.Body == http.NoBody)
}

func (c *call) retriesLater() bool { return c.response.Header.Get("Retry-After") != "" }

// send implements attempt.
func (c *call) send(_ context.Context, target *api.Target) (int, error) {
	if c.lateAfter == 0 {
		return c.ask(target)
	}
	c.late.begin(c.lateAfter)
	status, err := c.ask(target)
	if err != nil && !errors.Is(err, errOnlyHTTP1) {
		c.late.end() // the request may be held again
	}
	return status, err
}

// ask sends the request to a target, and waits for the response's head.
func (c *call) ask(target *api.Target) (int, error) {
	r, transport := c.request, &c.grpc
	if !isGRPC(r) {
		if c.to.timeout.Load() == 0 { // otherwise the rule's own limit applies
			transport = &c.tasks
		}
		if is, err := c.to.supportsHTTP2(r.Context(), target, r.RequestURI); err != nil || !is {
			return 0, cmp.Or(err, errOnlyHTTP1)
		}
	}
	ctx, cancel := context.WithCancel(context.WithValue(r.Context(), targetKey{}, target))
	a, err := transport.RoundTrip(c.to.addressed(ctx, c.copied(r), target))
	if err == nil {
		c.response, c.cancel = a, cancel
		return a.StatusCode, nil
	}
	cancel()
	var no undialed
	var large *http.MaxBytesError
	var slow interface{ Timeout() bool }
	switch {
	case c.gone():
		return 0, errGone
	case errors.As(err, &large):
		return 0, errBodySize
	case errors.As(err, &no):
		return 0, unreachable(target, no.error)
	case errors.As(err, &slow) && slow.Timeout():
		return 0, overdue(target.TaskId)
	}
	c.front.logger.Debug("a task did not answer by HTTP/2", "task", target.TaskId, "error", err)
	return 0, unanswered(target.TaskId, "closed the stream without a response")
}

// at returns a copy of a request for a host, under whose name the transport keeps connections.
// The request's target keeps its exact bytes, which net/url would change.
func at(r *http.Request, ctx context.Context, host string) *http.Request {
	out := r.WithContext(ctx)
	out.URL = &url.URL{Scheme: "http", Host: host}
	if r.RequestURI == "*" {
		out.URL.Path = "*"
	} else {
		out.URL.Opaque = "//" + r.Host + r.RequestURI
	}
	return out
}

// answered is a response's body. Closing it releases the task.
type answered struct {
	io.ReadCloser
	*call
	target *api.Target
	broke  bool
	once   sync.Once
}

// Read implements io.Reader. A gRPC response that the task doesn't complete ends with trailers
// that report the failure.
func (a *answered) Read(b []byte) (int, error) {
	n, err := a.ReadCloser.Read(b)
	if err == nil || errors.Is(err, io.EOF) || a.gone() {
		return n, err
	}
	if !a.broke {
		a.broke = true
		a.to.broke(a.target, a.duplicated())
	}
	early := broken(a.target.TaskId, "closed the stream before the end of its response")
	routeOf(a.request.Context()).record.fails(early)
	if isGRPC(a.request) {
		a.response.Trailer = grpcStatus(a.request, early)
		err = io.EOF
	}
	return n, err
}

// Close implements io.Closer.
func (a *answered) Close() error {
	a.cancel() // first, or net/http would wait for the rest of the request's body
	err := a.ReadCloser.Close()
	a.once.Do(func() { a.to.release(a.target) })
	return err
}

// refuse responds with an error.
func refuse(w http.ResponseWriter, r *http.Request, err error) {
	var large *http.MaxBytesError
	var refused *refusal
	switch {
	case errors.As(context.Cause(r.Context()), &refused): // errLate, errSlow
		err = refused
	case errors.As(err, &large):
		err = errBodySize
	}
	to := routeOf(r.Context())
	to.record.fails(err)
	if !isGRPC(r) {
		to.reply(err, true).write(w)
		return
	}
	to.admission.changeResponse(w.Header())
	maps.Copy(w.Header(), grpcStatus(r, err))
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	w.WriteHeader(http.StatusOK)
}
