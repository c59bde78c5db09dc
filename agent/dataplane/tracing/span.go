// Package tracing traces requests through routes: it continues or starts a trace as W3C Trace Context describes
// (https://www.w3.org/TR/trace-context/), and sends spans to a collector by OTLP over HTTP.
package tracing

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	chance "math/rand/v2"
	"net/http"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"

	"orch/agent/dataplane/accesslog"
	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// Span is a request that is being traced.
type Span struct {
	collector, route  string
	trace, id, parent []byte
	start             time.Time
}

var traceparentForm = lazyregexp.New(`^[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]([0-9a-f])(-|$)`)

// The sizes of ids in bytes.
const (
	traceIDSize = 16
	spanIDSize  = 8
)

// parentSpan is what a traceparent field says. The ids are hexadecimal.
type parentSpan struct {
	traceID, spanID string
	isSampled       bool
}

// parseTraceparent parses "VERSION-TRACE-SPAN-FLAGS", and reports whether it is valid.
func parseTraceparent(value string) (parentSpan, bool) {
	m := traceparentForm.FindStringSubmatch(value)
	if m == nil {
		return parentSpan{}, false
	}
	const oddDigits = "13579bdf" // the lowest bit of the flags means "sampled"
	p := parentSpan{traceID: m[1], spanID: m[2], isSampled: strings.Contains(oddDigits, m[3])}
	hasZeroID := strings.Trim(p.traceID, "0") == "" || strings.Trim(p.spanID, "0") == ""
	return p, !hasZeroID
}

// Start returns the span of a request to a route's path, or nil if it isn't sampled. A request with a valid
// traceparent is sampled if its parent is.
func Start(t *api.Tracing, route, traceparent string) *Span {
	parent, hasParent := parseTraceparent(traceparent)
	isSampled := parent.isSampled
	if !hasParent {
		isSampled = chance.Uint32N(100) < t.Percent
	}
	if !isSampled {
		return nil
	}
	ids := make([]byte, traceIDSize+spanIDSize)
	rand.Read(ids)
	s := &Span{collector: t.Url, route: route, trace: ids[:traceIDSize], id: ids[traceIDSize:], start: time.Now()}
	if hasParent {
		s.trace, _ = hex.DecodeString(parent.traceID)
		s.parent, _ = hex.DecodeString(parent.spanID)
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
	// By those conventions, a 4xx status is the client's error and not the server's.
	isIncomplete := e.Error != "" && e.Status < http.StatusBadRequest
	if e.Status >= http.StatusInternalServerError || isIncomplete {
		out.Status = &trace.Status{Code: trace.Status_STATUS_CODE_ERROR, Message: clean(e.Error)}
	}
	return out
}

func text(key, value string) *common.KeyValue {
	v := &common.AnyValue_StringValue{StringValue: clean(value)}
	return &common.KeyValue{Key: key, Value: &common.AnyValue{Value: v}}
}

// clean bounds a client's text. One that isn't UTF-8 would keep the whole batch from being encoded.
func clean(s string) string {
	const maxBytes = 512
	s = strings.ToValidUTF8(s[:min(len(s), maxBytes)], "?")
	return strings.Clone(s) // or a waiting span would keep the whole text in memory
}
