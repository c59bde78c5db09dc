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

// FindImages says which platforms a stack's builds need, and which images there are for their sources.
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
	if from := r.Msg.From; from != "" {
		switch {
		case from == stack.GetName():
			return nil, invalid("stack %q can't take images from itself: name another one", from)
		case v.Stack(from) == nil && len(v.ImagesOf(from)) == 0:
			return nil, notFound(v, "stack", from)
		}
		if access.MayChange(v, ca.From(ctx), from) != nil {
			return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf("you may not deploy stack %q, so "+
				"you can't take its images: have someone who may deploy both stacks save a plan for you", from))
		}
	}
	builds, err := s.drafts().FindImages(ctx, r.Msg)
	if err != nil {
		return nil, s.draftError(err)
	}
	for _, build := range builds {
		build.Images, build.Offered = s.withoutLost(ctx, build.Images), s.withoutLost(ctx, build.Offered)
	}
	out := &api.FindImagesResponse{Builds: builds}
	if r.Msg.LookUp {
		if err := access.MayRunImages(v, ca.From(ctx), stack); err != nil {
			return nil, err
		}
		out.Lookups = s.drafts().LookUpImages(ctx, stack)
	}
	return connect.NewResponse(out), nil
}

// withoutLost leaves out the images that no engine or node has, which have to be built and pushed again.
func (s *Server) withoutLost(ctx context.Context, images []*api.Image) []*api.Image {
	if len(images) == 0 || s.Images.Available(ctx, images) == nil {
		return images
	}
	return slices.DeleteFunc(images, func(image *api.Image) bool {
		return s.Images.Available(ctx, []*api.Image{image}) != nil
	})
}
