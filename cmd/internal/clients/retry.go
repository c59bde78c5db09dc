package clients

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/wake"
)

const (
	maxAttempts = 4
	// firstBackoff is the longest pause before the second attempt. It doubles with each further one.
	firstBackoff = 250 * time.Millisecond
)

// ClientOptions returns the options of every client of a cluster.
func ClientOptions() connect.ClientOption {
	interceptors := connect.WithInterceptors(notice, HideValues{}, connect.UnaryInterceptorFunc(retry))
	return connect.WithClientOptions(connect.WithGRPC(), interceptors)
}

// retry is an interceptor that repeats a request if the connection to the engine was lost, or if the engine reports
// that it did nothing.
func retry(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		backoff := firstBackoff
		for attempt := 1; ; attempt++ {
			out, err := next(ctx, r)
			if err == nil || attempt == maxAttempts || !isRetryable(err, r.Spec().Procedure) {
				return out, err
			}
			if !wake.Sleep(ctx, backoff/2+rand.N(backoff/2)) { // random, for scripts that run on many hosts
				return nil, err
			}
			backoff *= 2
		}
	}
}

// isRetryable reports whether a request that failed with err may be repeated.
func isRetryable(err error, procedure string) bool {
	var c *connect.Error
	switch {
	case !errors.As(err, &c):
		return false
	case connect.IsWireError(err):
		return apiconnect.ReasonOf(err) == api.ReasonAgain
	}
	// Without a response, the engine may have carried out the request, and some must not be carried out twice.
	return c.Code() == connect.CodeUnavailable && !api.PolicyOf(procedure).GetOnce()
}
