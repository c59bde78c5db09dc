package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// ListImageStandings is a placeholder.
func (s *Server) ListImageStandings(
	context.Context, *connect.Request[api.ListImageStandingsRequest],
) (*connect.Response[api.ListImageStandingsResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}

// SetTagChecks is a placeholder.
func (s *Server) SetTagChecks(
	context.Context, *connect.Request[api.SetTagChecksRequest],
) (*connect.Response[api.SetTagChecksResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}
