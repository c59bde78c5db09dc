package clusterapi

import (
	"context"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// FindImages says which platforms a stack's builds need, and which images the stack has for their sources.
func (s *Server) FindImages(
	ctx context.Context, r *connect.Request[api.FindImagesRequest],
) (*connect.Response[api.FindImagesResponse], error) {
	builds, err := s.drafts().FindImages(ctx, r.Msg)
	if err != nil {
		return nil, s.draftError(err)
	}
	return connect.NewResponse(&api.FindImagesResponse{Builds: builds}), nil
}
