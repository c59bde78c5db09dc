package clusterapi

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/redact"
	"orch/engine/state"
)

// Private is the interceptor that removes from all responses what their caller may not see, so that no handler has to.
// It needs responses that are already Worded.
type Private struct{ Server *Server }

// WrapUnary implements connect.Interceptor.
func (p Private) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		call := p.newCall(ctx, r.Spec().Procedure, r.Header())
		if err := call.admit(r.Any().(proto.Message)); err != nil {
			return nil, err
		}
		out, err := next(ctx, r)
		if err != nil {
			return nil, call.withoutHint(err)
		}
		shown, err := call.show(out.Any().(proto.Message))
		if err != nil {
			return nil, err
		}
		// out is a *connect.Response[T], and only reflection can set its message without knowing T.
		reflect.ValueOf(out).Elem().FieldByName("Msg").Set(reflect.ValueOf(shown))
		return out, nil
	}
}

// WrapStreamingHandler implements connect.Interceptor.
func (p Private) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, stream connect.StreamingHandlerConn) error {
		call := p.newCall(ctx, stream.Spec().Procedure, stream.RequestHeader())
		return call.withoutHint(next(ctx, privateStream{stream, call}))
	}
}

// WrapStreamingClient implements connect.Interceptor; it changes nothing.
func (Private) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

type privateStream struct {
	connect.StreamingHandlerConn
	call *privateCall
}

func (s privateStream) Receive(m any) error {
	if err := s.StreamingHandlerConn.Receive(m); err != nil {
		return err
	}
	return s.call.admit(m.(proto.Message))
}

func (s privateStream) Send(m any) error {
	message, ok := m.(proto.Message)
	if !ok { // nil only sends the headers
		return s.StreamingHandlerConn.Send(m)
	}
	shown, err := s.call.show(message)
	if err != nil {
		return nil // the stream leaves out what is about other stacks
	}
	return s.StreamingHandlerConn.Send(shown)
}

// privateCall is one call of a method.
type privateCall struct {
	server *Server
	caller ca.Identity
	// onlyReads says that viewers may call the method. All others check their caller's stacks themselves.
	onlyReads bool
	// isForLog says that the caller writes the responses to a log that others may read, as in CI.
	isForLog bool
	stack    string // that the request names, if any

	redactor *redact.Redactor
}

func (p Private) newCall(ctx context.Context, procedure string, header http.Header) *privateCall {
	isForLog := header.Get(redact.Header) != ""
	return &privateCall{
		server: p.Server, caller: ca.From(ctx), isForLog: isForLog,
		onlyReads: api.PolicyOf(procedure).GetCaller() == api.MethodPolicy_VIEWER,
		redactor:  &redact.Redactor{Published: p.Server.publishedConfigs, RedactsLogs: isForLog},
	}
}

func (s *Server) publishedConfigs(v state.View, stack string) map[string]bool {
	return s.drafts().PublishedConfigs(v, stack)
}

// isLimited reports whether the responses may only be about some stacks.
func (c *privateCall) isLimited(v state.View) bool {
	return c.onlyReads && access.MaySee(v, c.caller, "") != nil
}

// admit refuses a request that names a stack which its caller may not see.
func (c *privateCall) admit(request proto.Message) error {
	if !c.onlyReads && !c.isForLog {
		return nil
	}
	v := c.server.Store.View()
	for _, stack := range redact.StacksOfRequest(request) {
		c.stack = stack
		if c.isLimited(v) {
			if err := access.MaySee(v, c.caller, stack); err != nil {
				return err
			}
		}
	}
	return nil
}

// show returns a response as the caller may see it now, or an error if that is nothing of it.
func (c *privateCall) show(response proto.Message) (proto.Message, error) {
	v := c.server.Store.View()
	if c.isLimited(v) {
		maySee := func(stack string) error { return access.MaySee(v, c.caller, stack) }
		visible, err := redact.OnlyStacks(response, maySee)
		if err != nil {
			return nil, err
		}
		response = visible
	}
	isViewer := c.caller.Role == ca.Operator && !c.caller.Local && !mayDeploySomething(v.Operator(c.caller.ID))
	if !c.isForLog && !(isViewer && c.onlyReads) {
		return response, nil
	}
	c.redactor.View = v
	return c.redactor.Redact(response, c.stack), nil
}

func mayDeploySomething(o *api.Operator) bool {
	return o.GetRole() == api.RoleAdmin || o.GetRole() == api.RoleDeploy
}

// hintStart is how notFound begins its suggestion.
const hintStart = "; did you mean "

// withoutHint removes the similar name that an error suggests to a limited operator, as it may be another team's.
func (c *privateCall) withoutHint(err error) error {
	refusal, isRefusal := errors.AsType[*connect.Error](err)
	if !isRefusal || access.MaySee(c.server.Store.View(), c.caller, "") == nil {
		return err
	}
	if text, _, hasHint := strings.Cut(refusal.Message(), hintStart); hasHint {
		return connect.NewError(refusal.Code(), errors.New(text))
	}
	return err
}
