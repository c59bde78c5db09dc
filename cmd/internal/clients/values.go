package clients

import (
	"context"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api/apiconnect"
	"orch/engine/security/redact"
)

type withoutValuesKey struct{}

// WithoutValues returns a context in which the cluster leaves a stack's values out of what commands print.
func WithoutValues(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutValuesKey{}, true)
}

// HidesValues reports whether a context comes from WithoutValues.
func HidesValues(ctx context.Context) bool { return ctx.Value(withoutValuesKey{}) != nil }

// printedMethods are those whose responses are only printed. A command may build its next request from any other, and
// would then deploy placeholders.
var printedMethods = []string{
	apiconnect.ClusterServiceApplyProcedure,
	apiconnect.ClusterServiceCheckStackProcedure,
	apiconnect.ClusterServiceEventsProcedure,
	apiconnect.ClusterServiceExplainProcedure,
	apiconnect.ClusterServiceListJobsProcedure,
	apiconnect.ClusterServiceListServicesProcedure,
	apiconnect.ClusterServiceListTasksProcedure,
	apiconnect.ClusterServiceLogsProcedure,
	apiconnect.ClusterServicePlanProcedure,
	apiconnect.ClusterServiceRefreshStackProcedure,
	apiconnect.ClusterServiceRestartServiceProcedure,
	apiconnect.ClusterServiceRollbackServiceProcedure,
	apiconnect.ClusterServiceRollbackStackProcedure,
	apiconnect.ClusterServiceRotateSecretProcedure,
	apiconnect.ClusterServiceScaleServiceProcedure,
	apiconnect.ClusterServiceUpdateServiceProcedure,
	apiconnect.ClusterServiceWatchRolloutProcedure,
	apiconnect.ClusterServiceWatchSecretRotationProcedure,
	apiconnect.ClusterServiceWatchStackProcedure,
}

// HideValues is the connect.Interceptor that carries out WithoutValues.
type HideValues struct{}

func askToRedact(ctx context.Context, procedure string, header http.Header) {
	if HidesValues(ctx) && slices.Contains(printedMethods, procedure) {
		header.Set(redact.Header, "1")
	}
}

// WrapUnary implements connect.Interceptor.
func (HideValues) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		askToRedact(ctx, r.Spec().Procedure, r.Header())
		return next(ctx, r)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (HideValues) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		stream := next(ctx, spec)
		askToRedact(ctx, spec.Procedure, stream.RequestHeader())
		return stream
	}
}

// WrapStreamingHandler implements connect.Interceptor.
func (HideValues) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}
