// Package trace describes a release as a trace of OpenTelemetry: a span for the release, one for the rollout of each
// service, and one for each of its steps.
package trace

import (
	"crypto/sha256"
	"fmt"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/security/redact"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Release returns the trace of a release that has ended, or nil if it isn't kept any more. It is a TracesData message
// of OTLP (https://opentelemetry.io/docs/specs/otlp/), and so also the request of an exporter. Ids follow from the
// release, so that a repeated delivery makes no second trace.
func Release(v state.View, stack string, number uint64) *trace.TracesData {
	r := v.Release(stack, number)
	if r == nil {
		return nil
	}
	// A tracing backend has other readers than those who may deploy the stack.
	redactor := &redact.Redactor{View: v}
	r = redactor.Redact(phrase.Worded(r), stack).(*api.Release)
	t := &builder{seed: fmt.Sprintf("%s %s %d", v.Cluster().GetId(), stack, number)}
	root := t.add("", "release", fmt.Sprintf("release %d of %s", number, stack), r.CreatedAt, r.EndedAt)
	root.Attributes = []*common.KeyValue{
		attribute("orch.stack", stack), attribute("orch.release", fmt.Sprint(number)),
		attribute("orch.cause", phrase.Cause(r)), attribute("orch.operator", r.By),
		attribute("orch.outcome", r.Outcome),
	}
	setStatus(root, r.Outcome == api.OutcomeSucceeded, phrase.Reason(r))
	for _, svc := range v.ServicesOf(stack) {
		for _, ro := range v.RolloutsOf(svc.Id) {
			if ro.Release == number {
				t.addRollout(svc, redactor.Redact(phrase.Worded(ro), stack).(*api.Rollout))
			}
		}
	}
	return &trace.TracesData{ResourceSpans: []*trace.ResourceSpans{{
		Resource: &resource.Resource{Attributes: []*common.KeyValue{
			attribute("service.name", "orch"), attribute("service.namespace", v.Cluster().GetName()),
		}},
		ScopeSpans: []*trace.ScopeSpans{{Scope: &common.InstrumentationScope{Name: "orch"}, Spans: t.spans}},
	}}}
}

type builder struct {
	seed  string
	spans []*trace.Span
}

func (b *builder) addRollout(svc *api.Service, ro *api.Rollout) {
	span := b.add("release", ro.Id, "rollout of "+svc.Name, ro.CreatedAt, ro.EndedAt)
	span.Attributes = []*common.KeyValue{
		attribute("orch.service", svc.Id), attribute("orch.strategy", ro.Policy.GetStrategy()),
		attribute("orch.version", ro.ToVersion), attribute("orch.outcome", ro.Outcome),
	}
	setStatus(span, ro.Outcome == api.OutcomeSucceeded, phrase.Reason(ro))
	for _, op := range ro.Journal {
		step := b.add(ro.Id, fmt.Sprint(ro.Id, " ", op.Seq), rollout.Text(op), op.BegunAt, op.EndedAt)
		setStatus(step, op.Ok && op.Kind != api.OpFail, phrase.Reason(op))
	}
}

// add adds a span below another one, both given by names that are unique in the trace. Without an end, it takes no
// time.
func (b *builder) add(parent, name, title string, start, end *timestamppb.Timestamp) *trace.Span {
	id := func(of string, size int) []byte {
		sum := sha256.Sum256([]byte(b.seed + " " + of))
		return sum[:size]
	}
	s := &trace.Span{
		TraceId: id("", 16), SpanId: id(name, 8), Name: title, Kind: trace.Span_SPAN_KIND_INTERNAL,
		StartTimeUnixNano: nanos(start), EndTimeUnixNano: max(nanos(start), nanos(end)),
	}
	if parent != "" {
		s.ParentSpanId = id(parent, 8)
	}
	b.spans = append(b.spans, s)
	return s
}

func nanos(t *timestamppb.Timestamp) uint64 {
	if t == nil {
		return 0
	}
	return uint64(t.AsTime().Sub(time.Unix(0, 0)))
}

func setStatus(s *trace.Span, ok bool, reason string) {
	s.Status = &trace.Status{Code: trace.Status_STATUS_CODE_OK}
	if !ok {
		s.Status = &trace.Status{Code: trace.Status_STATUS_CODE_ERROR, Message: reason}
	}
}

func attribute(key, value string) *common.KeyValue {
	return &common.KeyValue{Key: key, Value: &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: value}}}
}
