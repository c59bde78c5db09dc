package ingress

import (
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"orch/agent/dataplane/accesslog"
	"orch/agent/dataplane/tracing"
)

// record collects what the access log and a trace get of a request. A nil record stands for a request that is neither
// logged nor traced: its methods do nothing.
type record struct {
	accesslog.Entry
	front          *frontend
	logged         bool
	span           *tracing.Span // nil: it isn't traced
	start          time.Time
	sent, received byteCounter
	failure        error // why no task answered, or why the response isn't complete
}

// byteCounter counts bytes. A nil counter counts nothing.
type byteCounter struct{ atomic.Int64 }

func (t *byteCounter) add(n int) {
	if t != nil {
		t.Add(int64(n))
	}
}

// statusGone stands for the status of a response that never began, as the client has left. nginx and Traefik log the
// same.
const statusGone = 499

// record starts the record of a request that a rule takes, or returns nil if it needs none.
func (f *frontend) record(r route, traceparent func() string) *record {
	percent := uint64(r.rule.AccessLog)
	// Of 100 consecutive requests, percent are logged, evenly spread.
	logged := percent > 0 && f.logAccess != nil && r.backend.logged.Add(1)*percent%100 < percent
	var span *tracing.Span
	if r.rule.Tracing != nil && f.trace != nil {
		span = tracing.Start(r.rule.Tracing, r.rule.Path, traceparent())
	}
	if !logged && span == nil {
		return nil
	}
	r.backend.mu.Lock()
	service := r.backend.service
	r.backend.mu.Unlock()
	return &record{front: f, logged: logged, span: span, start: time.Now(), Entry: accesslog.Entry{
		Service: service, ClientIP: r.from.address, Scheme: r.from.scheme,
	}}
}

// begin records a request as the client has sent it, and makes its span the parent of the task's.
func (r *record) begin(q *incoming) {
	if r == nil {
		return
	}
	r.Method = string(q.method)
	r.Host = string(q.host)
	r.URI = string(q.target)
	r.Protocol = q.protocol
	f := q.fields
	r.UserAgent = f.Get("User-Agent")
	r.Referer = f.Get("Referer")
	r.RequestID = f.Get("X-Request-Id")
	if r.span != nil {
		f.Del("Traceparent")
		f.Add("traceparent", r.span.Traceparent())
	}
}

// noteResponse records that the response begins, and which task sent it, if any.
func (r *record) noteResponse(status int, task string) {
	if r != nil {
		r.Status = status
		r.Task = task
		r.FirstByte = accesslog.Seconds(time.Since(r.start))
	}
}

// noteTask records which task's response is about to begin.
func (r *record) noteTask(task string) {
	if r != nil {
		r.Task = task
	}
}

// noteFailure records why no task answered, or why the response isn't complete. The first reason counts.
func (r *record) noteFailure(err error) {
	if r == nil || r.failure != nil {
		return
	}
	if refused, ok := err.(*refusal); ok && refused.status < http.StatusBadRequest {
		return // a redirect is no failure
	}
	r.failure = err
}

// end adds the request to the log.
func (r *record) end() {
	if r == nil {
		return
	}
	r.Duration = accesslog.Seconds(time.Since(r.start))
	r.Sent, r.Received = r.sent.Load(), r.received.Load()
	if r.Status == 0 && errors.Is(r.failure, errGone) {
		r.Status = statusGone
	}
	if r.failure != nil {
		r.Error = r.failure.Error()
	}
	if r.span != nil {
		r.front.trace(r.span, &r.Entry)
	}
	if r.logged {
		r.front.logAccess(&r.Entry)
	}
}

// toClient returns what counts the bytes of the response's body.
func (r *record) toClient() *byteCounter {
	if r == nil {
		return nil
	}
	return &r.sent
}

// fromClient returns what counts the bytes of the request's body.
func (r *record) fromClient() *byteCounter {
	if r == nil {
		return nil
	}
	return &r.received
}
