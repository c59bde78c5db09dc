package ingress

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"orch/engine/api"
)

// call is a request of an HTTP/2 client.
type call struct {
	*http2
	to       *backend
	request  *http.Request
	response *http.Response
	cancel   context.CancelFunc
	copy     *duplicate // nil: the new version gets no copy of the request

	late      *stallTimer // as in route, like lateAfter
	lateAfter time.Duration
}

func (c *call) gone() bool { return c.request.Context().Err() != nil }

func (c *call) duplicated() bool { return c.copy.exists() }

func (c *call) safe() bool {
	return isSafeMethod(c.request.Method) && (c.request.Body == nil || c.request.Body == http.NoBody)
}

func (c *call) retriesLater() bool { return c.response.Header.Get("Retry-After") != "" }

// send implements attempt.
func (c *call) send(_ context.Context, target *api.Target) (int, error) {
	if c.lateAfter == 0 {
		return c.roundTripTo(target)
	}
	c.late.begin(c.lateAfter)
	status, err := c.roundTripTo(target)
	if err != nil && !errors.Is(err, errOnlyHTTP1) {
		c.late.end() // the request may be held again
	}
	return status, err
}

// roundTripTo sends the request to a target, and waits for the response's head.
func (c *call) roundTripTo(target *api.Target) (int, error) {
	r, transport := c.request, &c.untimed
	if !isGRPC(r) {
		if c.to.timeout.Load() == 0 { // otherwise the rule's own limit applies
			transport = &c.tasks
		}
		hasHTTP2, err := c.to.supportsHTTP2(r.Context(), target, r.RequestURI)
		if err != nil {
			return 0, err
		}
		if !hasHTTP2 {
			return 0, errOnlyHTTP1
		}
	}
	ctx, cancel := context.WithCancel(context.WithValue(r.Context(), targetKey{}, target))
	a, err := transport.RoundTrip(c.to.addressed(ctx, c.copied(r), target))
	if err == nil {
		c.response, c.cancel = a, cancel
		return a.StatusCode, nil
	}
	cancel()
	var no dialError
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

// responseBody is a response's body. Closing it releases the task.
type responseBody struct {
	io.ReadCloser
	*call
	target *api.Target
	broke  bool
	once   sync.Once
}

// Read implements io.Reader. A gRPC response that the task doesn't complete ends with trailers
// that report the failure.
func (a *responseBody) Read(b []byte) (int, error) {
	n, err := a.ReadCloser.Read(b)
	if err == nil || errors.Is(err, io.EOF) || a.gone() {
		return n, err
	}
	if !a.broke {
		a.broke = true
		a.to.countIncomplete(a.target, a.duplicated())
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
	a.once.Do(func() { a.to.release(a.target) })
	return err
}
