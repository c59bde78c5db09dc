package ingress

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// maxFrame is the maximum size in bytes of a client's frame: the least that is allowed (RFC 9113, section 4.2). A
// connection reserves it as soon as a frame starts, and net/http would allow 1 MiB.
const maxFrame = 16 << 10

// http2 serves the connections that turn out to be HTTP/2, and forwards their requests by HTTP/2
// to tasks that support it.
type http2 struct {
	front      *frontend
	handoff    *handoffListener
	server     *http.Server
	tasks      http.Transport
	untimed    http.Transport // doesn't limit the time to the response: for gRPC, and rules with their own timeout
	translator *translator    // for tasks that only speak HTTP/1
	served     chan struct{}
}

// newHTTP2 starts a server for the connections that are given to its handoff. Its end must be called.
func newHTTP2(f *frontend, l net.Listener, t *translator) *http2 {
	two := &http2{front: f, translator: t, served: make(chan struct{})}
	two.handoff = &handoffListener{Listener: l, conns: make(chan net.Conn), done: make(chan struct{})}
	two.initTransport(&two.untimed)
	two.initTransport(&two.tasks)
	two.tasks.ResponseHeaderTimeout = f.limits.Silence

	// TLS is terminated before the handoff, so net/http takes all connections for unencrypted ones.
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	two.server = &http.Server{
		Handler:                      two,
		Protocols:                    protocols,
		ErrorLog:                     slog.NewLogLogger(f.logger.Handler(), slog.LevelDebug),
		DisableGeneralOptionsHandler: true,
		ReadHeaderTimeout:            f.limits.Request,
		IdleTimeout:                  f.limits.Idle,
		MaxHeaderBytes:               maxHeader,
		MaxHeaderValueCount:          maxHeader, // only the size is limited, as with HTTP/1
		HTTP2:                        &http.HTTP2Config{MaxReadFrameSize: maxFrame},
		ConnContext:                  withPeer,
	}
	go func() {
		_ = two.server.Serve(two.handoff)
		close(two.served)
	}()
	return two
}

// initTransport makes a transport speak only HTTP/2 to tasks, with or without TLS.
func (two *http2) initTransport(t *http.Transport) {
	t.Protocols = new(http.Protocols)
	t.Protocols.SetUnencryptedHTTP2(true)
	t.Protocols.SetHTTP2(true)
	t.DialContext = two.dial
	t.DialTLSContext = two.dialTLS
	t.IdleConnTimeout = poolIdleTimeout
	t.DisableCompression = true
}

// end returns once no request is in flight, or conns ends.
func (two *http2) end(conns context.Context) {
	if two.front.retired.Load() {
		two.handoff.wait(conns) // as in http1.end, connections end with their next response
	}
	_ = two.server.Shutdown(conns)
	two.server.Close()
	<-two.served
	two.tasks.CloseIdleConnections()
	two.untimed.CloseIdleConnections()
	two.translator.end()
}

// checkTargetHTTP2 refuses what HTTP/1 would. net/http accepts a path in :authority, which a task would take for the
// start of the request's path, while rules only see :path.
func checkTargetHTTP2(r *http.Request) *refusal {
	method := []byte(r.Method)
	target := []byte(r.RequestURI)
	switch refused := checkLine(method, target); {
	case refused != nil:
		return refused
	case !isLocalTarget(method, target):
		return errRequestLine
	case r.Host == "" || !consistsOf(&hostname, []byte(r.Host)):
		return errHost
	}
	return nil
}

type peerKey struct{}

// withPeer adds a connection's client to the context of its requests, if it was asked for a certificate.
func withPeer(ctx context.Context, c net.Conn) context.Context {
	accepted := c.(*maskingConn).Conn.(*prefixedConn).Conn // handoffListener.give has wrapped it twice
	if s, hasTLS := accepted.(*secured); hasTLS && s.peer != nil {
		return context.WithValue(ctx, peerKey{}, s.peer)
	}
	return ctx
}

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

// dialError is the error of a failed dial.
type dialError struct{ error }

func (two *http2) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	c, err := two.front.reach(ctx, ctx.Value(targetKey{}).(*api.Target))
	if err != nil {
		return nil, dialError{err}
	}
	return c, nil
}

// roundTrip sends a request to a task, and waits for the head of the final response.
func (two *http2) roundTrip(r *http.Request) (*http.Response, error) {
	to := routeOf(r.Context())
	defer to.visit.dequeue()
	c := &call{
		http2: two, request: r, backend: to.backend, responseTimer: to.responseTimer, attemptTimeout: to.attemptTimeout,
	}
	target, err := c.backend.forward(r.Context(), c, &c.account)
	if err == nil && to.asset.withholds(c.response.StatusCode) {
		target, err = c.backend.searchAsset(r.Context(), c, &to.asset, target, &c.account)
	}
	if errors.Is(err, errOnlyHTTP1) {
		return two.translate(r, to)
	}
	if err != nil {
		return nil, err
	}
	to.record.noteTask(target.TaskId)
	if to.asset.stage != foundElsewhere { // an asset must not move its client to another version
		c.backend.stick(c, c.response.Header, target.TaskId, to.from.scheme)
	}
	c.response.Body = &responseBody{ReadCloser: c.response.Body, call: c, target: target}
	return c.response, nil
}

// translate sends a request through the translator, which chooses a task anew. The backend's name serves as the host,
// because each of the translator's connections leads to one backend.
func (two *http2) translate(r *http.Request, to *route) (*http.Response, error) {
	r.Header.Set(schemeField, to.from.scheme)
	to.asset.setAssetField(r.Header)
	response, err := two.translator.RoundTrip(withHost(r, r.Context(), to.backend.name))
	if err != nil {
		return nil, err
	}
	if err := failureIn(response); err != nil {
		return nil, err
	}
	to.record.noteTranslated(response)
	return response, nil
}

// refuse responds with an error.
func refuse(w http.ResponseWriter, r *http.Request, err error) {
	var large *http.MaxBytesError
	var refused *refusal
	switch {
	case errors.As(context.Cause(r.Context()), &refused): // stream.abort has ended it, and err only follows from that
		err = refused
	case errors.As(err, &large):
		err = errBodySize
	}
	to := routeOf(r.Context())
	to.record.noteFailure(err)
	if !isGRPC(r) {
		to.reply(err, withErrorPages).write(w)
		return
	}
	to.admission.changeResponse(w.Header())
	maps.Copy(w.Header(), grpcStatus(r, err))
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	w.WriteHeader(http.StatusOK) // the failure is in Grpc-Status, see grpc.go
}
