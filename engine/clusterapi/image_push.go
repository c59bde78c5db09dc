package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

var errNoImages = errors.New("this engine doesn't store images")

// BeginPush implements apiconnect.ClusterServiceHandler.
func (s *Server) BeginPush(
	context.Context, *connect.Request[api.BeginPushRequest],
) (*connect.Response[api.BeginPushResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errNoImages)
}

// PushLayer implements apiconnect.ClusterServiceHandler.
func (s *Server) PushLayer(context.Context, *connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse]) error {
	return connect.NewError(connect.CodeUnimplemented, errNoImages)
}

// CommitImage implements apiconnect.ClusterServiceHandler.
func (s *Server) CommitImage(
	context.Context, *connect.Request[api.CommitImageRequest], *connect.ServerStream[api.CommitImageResponse],
) error {
	return connect.NewError(connect.CodeUnimplemented, errNoImages)
}
