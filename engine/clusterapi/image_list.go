package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// ListImages implements apiconnect.ClusterServiceHandler.
func (s *Server) ListImages(
	context.Context, *connect.Request[api.ListImagesRequest],
) (*connect.Response[api.ListImagesResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}

// PlanImagePrune implements apiconnect.ClusterServiceHandler.
func (s *Server) PlanImagePrune(
	context.Context, *connect.Request[api.PlanImagePruneRequest],
) (*connect.Response[api.PlanImagePruneResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}

// PruneImages implements apiconnect.ClusterServiceHandler.
func (s *Server) PruneImages(
	context.Context, *connect.Request[api.PruneImagesRequest],
) (*connect.Response[api.PruneImagesResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
}
