package clusterapi

import (
	"context"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// AcknowledgeProblem implements the API.
func (s *Server) AcknowledgeProblem(
	context.Context, *connect.Request[api.AcknowledgeProblemRequest],
) (*connect.Response[api.AcknowledgeProblemResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, nil)
}

// WithdrawAcknowledgement implements the API.
func (s *Server) WithdrawAcknowledgement(
	context.Context, *connect.Request[api.WithdrawAcknowledgementRequest],
) (*connect.Response[api.WithdrawAcknowledgementResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, nil)
}

// ListAcknowledgements implements the API.
func (s *Server) ListAcknowledgements(
	context.Context, *connect.Request[api.ListAcknowledgementsRequest],
) (*connect.Response[api.ListAcknowledgementsResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, nil)
}
