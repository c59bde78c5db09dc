package draft

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/spec"
)

// FindImages tells the CLI, before it builds anything, which platforms each build of a stack needs, and which images
// exist already. A source is what an image was made from, such as the hash of the build's files, so an image of the
// same source saves the build.
func (b *Builder) FindImages(ctx context.Context, req *api.FindImagesRequest) ([]*api.FoundImages, error) {
	stack := req.GetSpec().GetName()
	if stack == "" {
		return nil, invalid("the request has no stack")
	}
	builds := spec.Builds(req.Spec)
	if slices.ContainsFunc(builds, func(build *spec.Build) bool { return len(build.Spec.Platforms) == 0 }) {
		b.awaitFirstReport(ctx) // such a build gets the platforms of the nodes
	}
	v := b.View()
	running := runningImages(v, stack)
	past := verdictsOf(v, stack)
	var all []*api.FoundImages
	for _, build := range builds {
		platforms, err := platformsOf(build, v.Nodes())
		if err != nil {
			return nil, err
		}
		rows := ownImages(v, stack, build.Spec)
		found := &api.FoundImages{
			Key: build.Key, Platforms: platforms,
			Images: bestOfSource(rows, req.Sources[build.Key], running[build.Key], past),
		}
		// Other stacks may have an image of the same source. req.From is the stack that --images-from names, if any.
		found.Offered, found.Withheld = offerImages(v, ca.From(ctx), req, build)
		// Unrelated tells the CLI that the named stack doesn't run this build at all.
		found.Unrelated = req.From != "" && runningImages(v, req.From)[build.Key] == nil
		all = append(all, found)
	}
	return all, nil
}

// platformsOf returns the platforms that a build needs, sorted: those that it declares, or else the platforms of the
// nodes that its services may run on.
func platformsOf(build *spec.Build, nodes []*api.Node) ([]string, error) {
	if len(build.Spec.Platforms) > 0 {
		return build.Spec.Platforms, nil // a valid spec has them sorted
	}
	platforms := map[string]bool{}
	for _, svc := range build.Services {
		for _, n := range nodesToBuildFor(svc, nodes) {
			platforms[spec.NodePlatform(n)] = true
		}
	}
	if len(platforms) == 0 {
		return nil, refusal(Blocked, fmt.Errorf("cannot choose a platform for %s, as no node with Docker has "+
			`connected yet: check `+"`orch node ls`"+`, or set platforms = ["linux/amd64"] in build()`,
			spec.BuildName(build.Spec)))
	}
	return slices.Sorted(maps.Keys(platforms)), nil
}

// nodesToBuildFor returns the nodes whose platforms a service needs images for. Nodes that are down or drained count,
// so that an outage changes no image. If no node meets the constraints, or none has a working Docker, that condition is
// dropped: the service will wait until one of the present nodes gets a label or is repaired.
func nodesToBuildFor(svc *api.ServiceSpec, nodes []*api.Node) []*api.Node {
	nodes = filter(nodes, func(n *api.Node) bool {
		return spec.Runtime(n, api.RuntimeDocker) != nil && spec.NodePlatform(n) != ""
	})
	nodes = preferred(nodes, func(n *api.Node) bool { return spec.Fits(svc, n) })
	return preferred(nodes, func(n *api.Node) bool { return spec.HasRuntime(n, api.RuntimeDocker) })
}

// bestOfSource returns an image of a source for each platform that has one, sorted by platform. It prefers the running
// ones, so that an unchanged source replaces no task. Then come those that weren't rejected, the latest push first. An
// image is rejected if its release has failed or was rolled back (see verdictsOf).
func bestOfSource(rows []*api.Image, source string, running []*api.PlatformImage, past verdicts) (found []*api.Image) {
	rank := func(row *api.Image) int {
		switch {
		case slices.ContainsFunc(running, func(i *api.PlatformImage) bool { return i.Id == row.Id }):
			return 0
		case past[row.Id] != rejected:
			return 1
		}
		return 2
	}
	isBetter := func(a, b *api.Image) bool {
		if rank(a) != rank(b) {
			return rank(a) < rank(b)
		}
		return a.PushedAt.AsTime().After(b.PushedAt.AsTime())
	}
	best := map[string]*api.Image{}
	for _, row := range rows {
		if source == "" || !slices.Contains(row.Sources, source) {
			continue
		}
		other := best[row.Platform]
		if other == nil || isBetter(row, other) {
			best[row.Platform] = row
		}
	}
	for _, platform := range slices.Sorted(maps.Keys(best)) {
		found = append(found, best[platform])
	}
	return found
}
