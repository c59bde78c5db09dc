package clusterapi

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// isLegacySecret reports whether an earlier version of orch has stored a name like "shop/key" as a secret of the
// cluster. Such a secret applies to no stack.
func isLegacySecret(v state.View, name string) bool { return draft.LegacySecretAdvice(v, name) != "" }

func (s *Server) mayChangeLegacySecret(ctx context.Context, v state.View, name string) error {
	if err := s.mayChange(ctx, wholeCluster); err != nil {
		advice := draft.LegacySecretAdvice(v, name)
		return connect.NewError(connect.CodeOf(err), fmt.Errorf("this operator may not change it: %s", advice))
	}
	return nil
}
