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
	"orch/engine/state"
)

// FindImages says which platforms a stack's builds need, and which images there are for their sources. The CLI calls it
// before it builds, so that it only builds what the cluster lacks.
func (s *Server) FindImages(
	ctx context.Context, r *connect.Request[api.FindImagesRequest],
) (*connect.Response[api.FindImagesResponse], error) {
	v := s.Store.View()
	stack := draft.WithOwnSecrets(v, r.Msg.GetSpec()) // a stack's own secrets need no grants
	if err := checkGrantsBeforeBuild(ctx, v, stack); err != nil {
		return nil, err
	}
	if r.Msg.From != "" { // --images-from names a stack whose images to use
		if err := mayTakeImages(ctx, v, r.Msg.From, stack.GetName()); err != nil {
			return nil, err
		}
	}
	builds, err := s.drafts().FindImages(ctx, r.Msg)
	if err != nil {
		return nil, s.draftError(err)
	}
	for _, build := range builds { // Images belong to this stack, and Offered to others that the caller may deploy
		build.Images, build.Offered = s.withoutLost(ctx, build.Images), s.withoutLost(ctx, build.Offered)
	}
	out := &api.FindImagesResponse{Builds: builds}
	if r.Msg.LookUp { // also look for the images that services name instead of building
		if err := access.MayRunImages(v, ca.From(ctx), stack); err != nil {
			return nil, err
		}
		out.Lookups = s.drafts().LookUpImages(ctx, stack)
	}
	return connect.NewResponse(out), nil
}

// mayTakeImages returns an error if the caller can't use the images of one stack in another.
func mayTakeImages(ctx context.Context, v state.View, from, to string) error {
	switch {
	case from == to:
		return invalid("stack %q can't take images from itself: name another one", from)
	case v.Stack(from) == nil && len(v.ImagesOf(from)) == 0:
		return notFound(v, "stack", from)
	case access.MayChange(v, ca.From(ctx), from) != nil:
		return connect.NewError(connect.CodePermissionDenied, fmt.Errorf("you may not deploy stack %q, so "+
			"you can't take its images: have someone who may deploy both stacks save a plan for you", from))
	}
	return nil
}

// withoutLost leaves out the images that no engine or node has, which have to be built and pushed again. A host that
// doesn't answer in time counts as not having them, which at worst costs a needless build.
func (s *Server) withoutLost(ctx context.Context, images []*api.Image) []*api.Image {
	// Usually none is lost, and one question to the engines settles that for all of them.
	if len(images) == 0 || s.Images.Available(ctx, images) == nil {
		return images
	}
	return slices.DeleteFunc(images, func(image *api.Image) bool {
		return s.Images.Available(ctx, []*api.Image{image}) != nil
	})
}
