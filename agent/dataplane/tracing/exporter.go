package tracing

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"

	"orch/agent/dataplane/accesslog"
	"orch/internal/post"
	"orch/internal/wake"
)

const (
	maxWaiting  = 4096 // spans; further ones are dropped
	flushEvery  = time.Second
	sendTimeout = 5 * time.Second
	warnEvery   = time.Minute
)

// Exporter sends spans in batches while Run runs. Requests never wait for a collector: what it doesn't take in time is
// dropped, with a warning. It is safe for concurrent use.
type Exporter struct {
	Logger *slog.Logger

	news   wake.Signal
	warned time.Time

	mu        sync.Mutex
	collector string // of the newest span
	waiting   []*trace.Span
}

// Add adds the span of a request that has ended.
func (x *Exporter) Add(s *Span, e *accesslog.Entry) {
	ended := s.end(e)
	x.mu.Lock()
	x.collector = s.collector
	if len(x.waiting) < maxWaiting {
		x.waiting = append(x.waiting, ended)
	}
	x.mu.Unlock()
	x.news.Set()
}

// Run sends until ctx ends, and then what is left.
func (x *Exporter) Run(ctx context.Context) {
	x.news.Each(ctx, func() {
		wake.Sleep(ctx, flushEvery)
		x.flush()
	})
	x.flush()
}

func (x *Exporter) flush() {
	x.mu.Lock()
	collector, batch := x.collector, x.waiting
	x.waiting = nil
	x.mu.Unlock()
	if batch == nil {
		return
	}
	err := send(collector, batch)
	if err == nil && len(batch) == maxWaiting {
		err = errors.New("there are too many: lower --traces-percent of `orch route settings`")
	}
	if err != nil && time.Since(x.warned) > warnEvery {
		x.warned = time.Now()
		x.Logger.Warn("spans of requests were dropped", "error", err)
	}
}

func send(collector string, batch []*trace.Span) error {
	host, _ := os.Hostname()
	from := []*common.KeyValue{text("service.name", "orch-ingress"), text("host.name", host)}
	data := &trace.TracesData{ResourceSpans: []*trace.ResourceSpans{{
		Resource: &resource.Resource{Attributes: from}, ScopeSpans: []*trace.ScopeSpans{{Spans: batch}},
	}}}
	return post.Traces(context.Background(), &http.Client{Timeout: sendTimeout}, collector, data)
}
