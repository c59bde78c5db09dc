package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// RefreshStack is a placeholder.
func (s *Server) RefreshStack(
	context.Context, *connect.Request[api.RefreshStackRequest],
) (*connect.Response[api.ApplyResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}
