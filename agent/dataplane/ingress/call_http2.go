package ingress

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"orch/agent/dataplane/ledger"
	"orch/engine/api"
)

// call is a request of an HTTP/2 client.
type call struct {
	*http2
	backend  *backend
	request  *http.Request
	response *http.Response
	account  account
	cancel   context.CancelFunc
	copy     *duplicate // nil: the new version gets no copy of the request

	responseTimer  *stallTimer   // enforces the rule's timeout
	attemptTimeout time.Duration // that timeout, if each attempt has to start it; see route
}

func (c *call) hasClientGone() bool { return c.request.Context().Err() != nil }

func (c *call) isMirrored() bool { return c.copy.exists() }

func (c *call) isSafe() bool {
	return isSafeMethod(c.request.Method) && (c.request.Body == nil || c.request.Body == http.NoBody)
}

func (c *call) hasRetryAfter() bool { return c.response.Header.Get("Retry-After") != "" }

// send implements attempt.
func (c *call) send(_ context.Context, target *api.Target) (int, error) {
	if c.attemptTimeout == 0 {
		return c.roundTripTo(target)
	}
	c.responseTimer.begin(c.attemptTimeout)
	status, err := c.roundTripTo(target)
	// After a failure the request may be held again, which doesn't count. The translator sends it at once instead.
	if err != nil && !errors.Is(err, errOnlyHTTP1) {
		c.responseTimer.end()
	}
	return status, err
}

// roundTripTo sends the request to a target, and waits for the response's head.
func (c *call) roundTripTo(target *api.Target) (int, error) {
	transport, err := c.transportFor(target)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(context.WithValue(c.request.Context(), targetKey{}, target))
	request := c.backend.requestFor(ctx, c.startCopy(c.request), target)
	if request.Body != nil {
		request.Body = &clientBody{ReadCloser: request.Body, entry: &c.account.entry}
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		cancel()
		return 0, c.classifyError(target, err)
	}
	c.response, c.cancel = response, cancel
	return response.StatusCode, nil
}

// transportFor returns the transport that takes the request to a target, or errOnlyHTTP1 if it has to be translated.
func (c *call) transportFor(target *api.Target) (*http.Transport, error) {
	if isGRPC(c.request) {
		return &c.untimed, nil // gRPC can't be translated, and has its own deadlines
	}
	hasOwnTimeout := c.backend.timeout.Load() != 0
	hasHTTP2, err := c.backend.supportsHTTP2(c.request.Context(), target, c.request.RequestURI)
	switch {
	case err != nil:
		return nil, err
	case !hasHTTP2:
		return nil, errOnlyHTTP1
	case hasOwnTimeout:
		return &c.untimed, nil // the rule may allow more than Limits.Silence
	}
	return &c.tasks, nil
}

// classifyError turns a transport's error into a *failure if it is the task's fault, and otherwise into the client's.
func (c *call) classifyError(target *api.Target, err error) error {
	var dial dialError
	var large *http.MaxBytesError
	var slow interface{ Timeout() bool }
	switch {
	case c.hasClientGone():
		return errGone
	case errors.As(err, &large):
		return errBodySize
	case errors.As(err, &dial):
		return unreachable(target, dial.error)
	case errors.As(err, &slow) && slow.Timeout():
		return overdue(target.TaskId)
	}
	c.front.logger.Debug("a task did not answer by HTTP/2", "task", target.TaskId, "error", err)
	return unanswered(target.TaskId, "closed the stream without a response")
}

// withHost returns a copy of a request for a host, under whose name the transport keeps connections.
// The request's target keeps its exact bytes, which net/url would change.
func withHost(r *http.Request, ctx context.Context, host string) *http.Request {
	out := r.WithContext(ctx)
	out.URL = &url.URL{Scheme: "http", Host: host}
	if r.RequestURI == "*" {
		out.URL.Path = "*"
	} else {
		out.URL.Opaque = "//" + r.Host + r.RequestURI
	}
	return out
}

// clientBody is a request's body. While it waits for the client, the task doesn't look as if it hung.
type clientBody struct {
	io.ReadCloser
	entry *ledger.Entry
}

// Read implements io.Reader.
func (b *clientBody) Read(p []byte) (int, error) {
	b.entry.Pause()
	n, err := b.ReadCloser.Read(p)
	b.entry.Resume(time.Now())
	return n, err
}

// responseBody is a response's body. Closing it releases the task.
type responseBody struct {
	io.ReadCloser
	*call
	target              *api.Target
	isCountedIncomplete bool
	once                sync.Once
}

// Read implements io.Reader. A gRPC response that the task doesn't complete ends with trailers
// that report the failure.
func (a *responseBody) Read(b []byte) (int, error) {
	n, err := a.ReadCloser.Read(b)
	if err == nil || errors.Is(err, io.EOF) || a.hasClientGone() {
		return n, err
	}
	if !a.isCountedIncomplete {
		a.isCountedIncomplete = true
		a.account.countIncomplete()
	}
	early := broken(a.target.TaskId, "closed the stream before the end of its response")
	routeOf(a.request.Context()).record.noteFailure(early)
	if isGRPC(a.request) {
		a.response.Trailer = grpcStatus(a.request, early)
		err = io.EOF
	}
	return n, err
}

// Close implements io.Closer.
func (a *responseBody) Close() error {
	a.cancel() // first, or net/http would wait for the rest of the request's body
	err := a.ReadCloser.Close()
	a.once.Do(func() { a.backend.release(a.target) })
	return err
}
