package clusterapi

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
)

// FindImages says which platforms a stack's builds need, and which images the stack has for their sources.
func (s *Server) FindImages(
	ctx context.Context, r *connect.Request[api.FindImagesRequest],
) (*connect.Response[api.FindImagesResponse], error) {
	// A release that lacks a grant is refused here already, before its images are built and stored. The limits are left
	// to the release, which may keep the present replica counts.
	v := s.Store.View()
	stack := draft.WithOwnSecrets(v, r.Msg.GetSpec())
	if c := confinementOf(ctx, v); c != nil && access.MayChange(v, ca.From(ctx), stack.GetName()) == nil {
		if why := confine.Refuse(c.holder, c.grants, grants.Reaches(v, stack)); why != nil {
			why = c.withSecretAdvice(why, stack)
			return nil, c.refuse(fmt.Sprintf("deploy stack %q like this", stack.GetName()), why)
		}
	}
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
