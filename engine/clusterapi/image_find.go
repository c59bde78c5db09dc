package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// FindImages implements apiconnect.ClusterServiceHandler.
func (s *Server) FindImages(
	context.Context, *connect.Request[api.FindImagesRequest],
) (*connect.Response[api.FindImagesResponse], error) {
	return nil, connect.NewError(connect.CodeUnimplemented, errors.New("this engine doesn't store images"))
}
