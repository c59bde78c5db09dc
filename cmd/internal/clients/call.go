package clients

import (
	"context"

	"connectrpc.com/connect"
)

// Method is a method of a client that has one request and one response, such as client.Info.
type Method[Q, R any] = func(context.Context, *connect.Request[Q]) (*connect.Response[R], error)

// Call returns the message with which a method responds to a request, or nil and an error.
func Call[Q, R any](ctx context.Context, method Method[Q, R], request *Q) (*R, error) {
	r, err := method(ctx, connect.NewRequest(request))
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}

// Bound is a call whose request is fixed, so that it can be made later and repeated.
type Bound[R any] = func(context.Context) (*R, error)

// Bind returns a Call as a Bound.
func Bind[Q, R any](method Method[Q, R], request *Q) Bound[R] {
	return func(ctx context.Context) (*R, error) { return Call(ctx, method, request) }
}

// Stream opens a stream of messages from the cluster.
type Stream[R any] = func(context.Context) (*connect.ServerStreamForClient[R], error)

// BindStream is like Bind, for a method that responds with a stream.
func BindStream[Q, R any](
	method func(context.Context, *connect.Request[Q]) (*connect.ServerStreamForClient[R], error), request *Q,
) Stream[R] {
	return func(ctx context.Context) (*connect.ServerStreamForClient[R], error) {
		return method(ctx, connect.NewRequest(request))
	}
}
