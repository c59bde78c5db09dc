package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/image/keep"
	"orch/engine/spec"
	"orch/engine/state"
)

// nodeImagesTimeout is how long a node may take to list its images.
const nodeImagesTimeout = 15 * time.Second

// ListImages returns the stored images with their releases and copies, and the images that nodes have pulled. A stored
// image was pushed to the engines, and has a row. A pulled one comes from a registry, and only its nodes know of it.
func (s *Server) ListImages(
	ctx context.Context, r *connect.Request[api.ListImagesRequest],
) (*connect.Response[api.ListImagesResponse], error) {
	v, stack := s.Store.View(), r.Msg.Stack
	images := v.Images()
	if stack != "" {
		// `orch build` pushes images before their stack exists.
		images = v.ImagesOf(stack)
		if len(images) == 0 && v.Stack(stack) == nil {
			return nil, notFound(v, "stack", stack)
		}
	}
	out := &api.ListImagesResponse{Engines: uint32(len(v.Engines()))}
	holders := s.Images.Holders(ctx, images) // for each image, the engines that have all of its layers
	var onNodes []*api.NodeImage
	onNodes, out.Silent = s.nodeImages(ctx, v)
	nodes := map[string][]string{} // their names, by the key of the image
	refs := imageRefs(v, stack)
	for _, image := range onNodes {
		nodes[image.Key] = append(nodes[image.Key], image.Node)
		isPulled := !strings.HasPrefix(image.Key, "sha256:") // the key of a stored image is its id
		if isPulled && (stack == "" || refs[image.Key]) {
			out.Pulled = append(out.Pulled, image)
		}
	}
	reasons := keep.Reasons(v, time.Now(), images...)
	for i, image := range images {
		listed := &api.ListedImage{Image: imageSummary(image), Nodes: nodes[image.Id], KeptFor: reasons[i]}
		listed.Names, listed.Releases = imageUsers(v, image)
		for _, id := range holders[i] {
			listed.Engines = append(listed.Engines, cmp.Or(v.Node(id).GetName(), id))
		}
		slices.Sort(listed.Engines)
		out.Images = append(out.Images, listed)
	}
	slices.SortStableFunc(out.Images, func(a, b *api.ListedImage) int {
		return cmp.Or(cmp.Compare(a.Image.Stack, b.Image.Stack),
			b.Image.PushedAt.AsTime().Compare(a.Image.PushedAt.AsTime()))
	})
	return connect.NewResponse(out), nil
}

// nodeImages returns the images that orch has put on nodes, sorted by node, and the nodes that didn't answer.
func (s *Server) nodeImages(ctx context.Context, v state.View) (all []*api.NodeImage, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, nodeImagesTimeout)
	defer cancel()
	nodes := slices.SortedFunc(slices.Values(v.Nodes()), func(a, b *api.Node) int {
		return cmp.Compare(a.Name, b.Name)
	})
	query := &api.Ask{What: &api.Ask_Images{Images: &api.NodeImagesQuery{}}}
	for _, reply := range askAll(ctx, s.Nodes, nodes, query) {
		if reply.err != nil {
			silent = append(silent, reply.node.Name)
		}
		for _, image := range reply.answer.GetImages() {
			image.Node = reply.node.Name
			all = append(all, image)
		}
	}
	return all, silent
}

// imageRefs returns the images that a stack's kept releases name. spec.Programs lists sidecars as services, too.
func imageRefs(v state.View, stack string) map[string]bool {
	refs := map[string]bool{}
	for _, r := range v.Releases(stack) {
		for _, svc := range spec.Programs(r.Spec).Services {
			refs[svc.Task.GetImage()] = true
		}
	}
	return refs
}

// imageUsers returns the names of the builds that have an image as their result, and the releases that name it.
func imageUsers(v state.View, image *api.Image) (names []string, releases []uint64) {
	isImage := func(i *api.PlatformImage) bool { return i.Id == image.Id }
	for _, r := range v.Releases(image.Stack) {
		for _, svc := range spec.Programs(r.Spec).Services {
			if slices.ContainsFunc(svc.Task.GetImages(), isImage) {
				names = append(names, spec.BuildName(svc.Task.Build))
				releases = append(releases, r.Number)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), slices.Compact(releases)
}

// imageSummary returns an image without its configuration, which may have the values of build arguments.
func imageSummary(image *api.Image) *api.Image {
	return &api.Image{
		Stack: image.Stack, Id: image.Id, Platform: image.Platform, Layers: image.Layers, Sources: image.Sources,
		BuiltAt: image.BuiltAt, PushedAt: image.PushedAt, TakenFrom: image.TakenFrom,
	}
}
