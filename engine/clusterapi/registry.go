package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// PutRegistryLogin implements apiconnect.ClusterServiceHandler.
func (s *Server) PutRegistryLogin(
	context.Context, *connect.Request[api.PutRegistryLoginRequest],
) (*connect.Response[api.PutRegistryLoginResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}

// ListRegistryLogins implements apiconnect.ClusterServiceHandler.
func (s *Server) ListRegistryLogins(
	context.Context, *connect.Request[api.ListRegistryLoginsRequest],
) (*connect.Response[api.ListRegistryLoginsResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}

// DeleteRegistryLogin implements apiconnect.ClusterServiceHandler.
func (s *Server) DeleteRegistryLogin(
	context.Context, *connect.Request[api.DeleteRegistryLoginRequest],
) (*connect.Response[api.DeleteRegistryLoginResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}
