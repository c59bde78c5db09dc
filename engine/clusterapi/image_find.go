package clusterapi

import (
	"context"
	"slices"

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
	for _, build := range builds { // an image that was lost has to be built and pushed again
		if len(build.Images) > 0 && s.Images.Available(ctx, build.Images) != nil {
			build.Images = slices.DeleteFunc(build.Images, func(image *api.Image) bool {
				return s.Images.Available(ctx, []*api.Image{image}) != nil
			})
		}
	}
	return connect.NewResponse(&api.FindImagesResponse{Builds: builds}), nil
}
