// Package tracing traces requests through routes: it continues or starts a trace as W3C Trace Context describes
// (https://www.w3.org/TR/trace-context/), and sends spans to a collector by OTLP over HTTP.
package tracing

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	chance "math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"

	"orch/agent/dataplane/accesslog"
	"orch/engine/api"
)

// Span is a request that is being traced.
type Span struct {
	collector, route  string
	trace, id, parent []byte
	start             time.Time
}

var traceparentForm = regexp.MustCompile(`^[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]([0-9a-f])(-|$)`)

// Start returns the span of a request to a route's path, or nil if it isn't sampled. A request with a valid
// traceparent is sampled if its parent is.
func Start(t *api.Tracing, route, traceparent string) *Span {
	m := traceparentForm.FindStringSubmatch(traceparent)
	continues := m != nil && strings.Trim(m[1], "0") != "" && strings.Trim(m[2], "0") != ""
	if continues && !strings.Contains("13579bdf", m[3]) || !continues && chance.Uint32N(100) >= t.Percent {
		return nil
	}
	ids := make([]byte, 16+8)
	rand.Read(ids)
	s := &Span{collector: t.Url, route: route, trace: ids[:16], id: ids[16:], start: time.Now()}
	if continues {
		s.trace, _ = hex.DecodeString(m[1])
		s.parent, _ = hex.DecodeString(m[2])
	}
	return s
}

// Traceparent returns the value of the header field by which a task continues the trace.
func (s *Span) Traceparent() string { return fmt.Sprintf("00-%x-%x-01", s.trace, s.id) }

// end returns the span of a request that has ended, with the attributes of OpenTelemetry's conventions for HTTP
// servers. The query is left out, as it may have tokens.
func (s *Span) end(e *accesslog.Entry) *trace.Span {
	path, _, _ := strings.Cut(e.URI, "?")
	out := &trace.Span{
		TraceId: s.trace, SpanId: s.id, ParentSpanId: s.parent, Kind: trace.Span_SPAN_KIND_SERVER,
		Name:              clean(e.Method + " " + s.route),
		StartTimeUnixNano: uint64(s.start.UnixNano()), EndTimeUnixNano: uint64(s.start.UnixNano() + int64(e.Duration)),
		Attributes: []*common.KeyValue{
			text("http.request.method", e.Method), text("http.route", s.route), text("url.scheme", e.Scheme),
			text("url.path", path), text("server.address", e.Host), text("client.address", e.ClientIP),
			text("orch.service", e.Service), text("orch.task", e.Task),
			{Key: "http.response.status_code", Value: &common.AnyValue{
				Value: &common.AnyValue_IntValue{IntValue: int64(e.Status)},
			}},
		},
	}
	if e.Status >= http.StatusInternalServerError || e.Error != "" && e.Status < http.StatusBadRequest {
		out.Status = &trace.Status{Code: trace.Status_STATUS_CODE_ERROR, Message: clean(e.Error)}
	}
	return out
}

func text(key, value string) *common.KeyValue {
	v := &common.AnyValue_StringValue{StringValue: clean(value)}
	return &common.KeyValue{Key: key, Value: &common.AnyValue{Value: v}}
}

// clean bounds a client's text. One that isn't UTF-8 would keep the whole batch from being encoded.
func clean(s string) string { return strings.Clone(strings.ToValidUTF8(s[:min(len(s), 512)], "?")) }
