// Package audit ensures that a request changes nothing without an audit entry. Handlers reach the log and the nodes
// only through a Gate, which reads the policy of the method that is being served (engine/api/policy.proto): it refuses
// changes by a method that only reads, and stores the entry of any other with its first change. Everything here may be
// used concurrently.
package audit

import (
	"cmp"
	"context"
	"os"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// call is a request that is being served.
type call struct {
	procedure string
	policy    *api.MethodPolicy
	request   proto.Message // nil for a stream

	mu          sync.Mutex
	description      // by the handler
	stored      bool // the entry is in the log
}

// description is what a handler says about its next change.
type description struct {
	overrides    *api.AuditEntry
	skipIfRecent bool
}

type callKey struct{}

func begin(ctx context.Context, procedure string, request proto.Message) context.Context {
	c := &call{procedure: procedure, policy: api.PolicyOf(procedure), request: request}
	return context.WithValue(ctx, callKey{}, c)
}

// Interceptor tells the Gate which method a context belongs to. Handlers that are served without it can change nothing.
type Interceptor struct{}

// WrapUnary implements connect.Interceptor.
func (Interceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		return next(begin(ctx, r.Spec().Procedure, r.Any().(proto.Message)), r)
	}
}

// WrapStreamingHandler implements connect.Interceptor.
func (Interceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		return next(begin(ctx, conn.Spec().Procedure, nil), conn)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (Interceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// Describe words the entry of a request's next change: the fields that e sets replace those of the method's policy.
// Each call starts a new entry. e must not contain secrets, nor arguments or URLs that may contain one.
func Describe(ctx context.Context, e *api.AuditEntry) { describe(ctx, description{overrides: e}) }

// DescribeRepeated is Describe for requests that come in large numbers, such as connections to a port. They get no
// entry of their own while an equal one is recent.
func DescribeRepeated(ctx context.Context, e *api.AuditEntry) {
	describe(ctx, description{overrides: e, skipIfRecent: true})
}

func describe(ctx context.Context, d description) {
	if c, ok := ctx.Value(callKey{}).(*call); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.description = d
		c.stored = false
	}
}

// entry returns the entry of a call; c.mu is held.
func (c *call) entry(v state.View, by ca.Identity) *api.AuditEntry {
	words := c.policy.GetAudit()
	e := &api.AuditEntry{
		By: by.ID, From: by.Address, Did: c.fill(words.Did), About: c.fill(words.About), Detail: c.fill(words.Detail),
	}
	if by.Role == ca.Engine || by.Role == ca.Agent {
		e.By = "node " + cmp.Or(v.Node(by.ID).GetName(), by.ID)
	}
	if by.Role == ca.Operator && !by.Local {
		e.Ci = proto.CloneOf(v.Operator(by.ID).GetCi()) // the CI job, if the operator is one
	}
	proto.Merge(e, c.overrides)
	return e
}

// fill replaces $field by that field of the request. It only fills in strings, which keeps keys and the values of
// secrets out of the audit log, as those are bytes.
func (c *call) fill(text string) string {
	return strings.TrimSpace(os.Expand(text, func(name string) string {
		if c.request == nil {
			return "$" + name
		}
		m := c.request.ProtoReflect()
		f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
		if f == nil || f.Kind() != protoreflect.StringKind || f.IsList() {
			return "$" + name
		}
		return m.Get(f).String()
	}))
}
