package clusterapi

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/keep"
)

// pruneTimeout is how long a node may take to remove images.
const pruneTimeout = 5 * time.Minute

// PlanImagePrune returns the images that engines and nodes can do without.
func (s *Server) PlanImagePrune(
	ctx context.Context, _ *connect.Request[api.PlanImagePruneRequest],
) (*connect.Response[api.PlanImagePruneResponse], error) {
	v, plan := s.Store.View(), &api.ImagePrune{}
	unused, _ := keep.Unused(v, time.Now())
	for _, image := range unused {
		plan.Stored = append(plan.Stored, imageSummary(image))
	}
	plan.OnNodes, plan.Silent = s.nodeImages(ctx, v)
	plan.OnNodes = slices.DeleteFunc(plan.OnNodes, (*api.NodeImage).GetKept)
	return connect.NewResponse(&api.PlanImagePruneResponse{Prune: plan}), nil
}

// PruneImages removes those images of a plan that are still unused. The plan may also name recent pushes and, on
// request, the images of old releases. The response has what was removed, and what nodes failed to remove.
func (s *Server) PruneImages(
	ctx context.Context, r *connect.Request[api.PruneImagesRequest],
) (*connect.Response[api.PruneImagesResponse], error) {
	out := &api.ImagePrune{}
	for _, image := range r.Msg.GetPrune().GetStored() {
		v := s.Store.View()
		row := v.Image(image.Stack, image.Id)
		if row == nil {
			continue
		}
		// The command is made from the plan's image, not from the row, so that it spares an image that was pushed
		// again.
		remove := keep.Remove(image)
		// Reasons returns one for each image. KeptForHistory means that only older or failed releases name it.
		if r.Msg.OldReleases && keep.Reasons(v, time.Now(), row)[0] == api.KeptForHistory {
			remove.GetRemoveImage().OldReleases = true
		}
		if !allEnginesKnow(v, remove) { // some engine doesn't know the field OldReleases
			return nil, blocked("the images of old releases can't " +
				"be removed until all engines are upgraded: `orch cluster info` shows their versions")
		}
		_, err := s.propose(ctx, remove)
		if connect.CodeOf(err) == connect.CodeFailedPrecondition {
			continue // it has come into use since the plan was made
		}
		if err != nil {
			return nil, err
		}
		out.Stored = append(out.Stored, imageSummary(row))
	}
	out.OnNodes, out.Silent = s.pruneNodes(ctx, r.Msg.GetPrune().GetOnNodes())
	return connect.NewResponse(&api.PruneImagesResponse{Removed: out}), nil
}

// pruneNodes has all nodes remove their images at the same time.
func (s *Server) pruneNodes(ctx context.Context, images []*api.NodeImage) (results []*api.NodeImage, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	keys := map[string][]string{}
	for _, image := range images {
		keys[image.Node] = append(keys[image.Node], image.Key)
	}
	names := slices.Sorted(maps.Keys(keys))
	answers := make([]*api.Answer, len(names))
	var work sync.WaitGroup
	for i, name := range names {
		if n := s.Store.View().NodeNamed(name); n != nil {
			query := &api.Ask{What: &api.Ask_Images{Images: &api.NodeImagesQuery{Remove: keys[name]}}}
			work.Go(func() { answers[i], _ = s.Nodes.Ask(ctx, n.Id, query) }) // an error makes it silent
		}
	}
	work.Wait()
	for i, name := range names {
		if answers[i] == nil {
			silent = append(silent, name)
		}
		for _, image := range answers[i].GetImages() {
			image.Node = name
			if image.Removed || image.Error != "" {
				results = append(results, image)
			}
		}
	}
	return results, silent
}
