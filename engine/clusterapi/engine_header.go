package clusterapi

import (
	"context"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// NameEngines returns an interceptor that lists the engines in a header of each response to an operator. The CLI
// updates its stored connection settings (its context) from that, so it learns of new engines without asking. A caller
// on the daemon's socket needs no addresses, and one without a valid certificate gets none.
func NameEngines(view func() state.View) connect.UnaryInterceptorFunc {
	return func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			response, err := next(ctx, r)
			if who := ca.From(ctx); err == nil && who.Verified && !who.Local {
				for _, e := range api.OperatorPeers(view().Engines()) {
					response.Header().Add(api.EngineHeader, e.NodeId+" "+e.Name+" "+e.Address)
				}
			}
			return response, err
		}
	}
}
