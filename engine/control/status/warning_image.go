package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// unkeptDataWarning returns a warning if the image keeps data at paths that have yet to get volumes, or "". An earlier
// version of orch has deployed the service, or the image was unknown then.
func (s *summary) unkeptDataWarning() string {
	svc := s.svc.Spec
	if svc.Mode == api.ModeJob || svc.DiscardsImageVolumes || spec.HasComposeSemantics(svc) {
		return ""
	}
	for _, t := range s.view.TasksOf(s.svc.Id) {
		lost := slices.DeleteFunc(slices.Clone(t.Status.GetImageVolumes()), api.IsScratchPath)
		if len(lost) > 0 && t.Version == s.svc.Version && state.Live(t) {
			return fmt.Sprintf("its image's data in %s is deleted with each task, until a deployment that changes the "+
				"service copies it into a volume", strings.Join(lost, " and "))
		}
	}
	return ""
}

// missingPlatformWarning returns a warning if a global service skips a node only because it has no image for its
// platform, or "". A build that declares its platforms skips the others on purpose.
func (s *summary) missingPlatformWarning() string {
	task := s.svc.Spec.GetTask()
	// Stored images are those that the cluster keeps itself, one for each platform.
	if s.svc.Spec.Mode != api.ModeGlobal || len(spec.StoredImages(task)) == 0 {
		return ""
	}
	for _, build := range spec.Builds(&api.StackSpec{Services: []*api.ServiceSpec{s.svc.Spec}}) {
		if len(build.Spec.Platforms) > 0 {
			return ""
		}
	}
	for _, n := range s.view.Nodes() {
		platform := spec.MissingPlatform(task, n)
		if platform == "" || n.Availability != api.NodeActive {
			continue
		}
		if spec.RuntimeError(n, api.RuntimeDocker) == "" && spec.Fits(s.svc.Spec, n) {
			return fmt.Sprintf("it skips node %s, as no image was built for %s: `orch run` builds one",
				n.Name, platform)
		}
	}
	return ""
}

// mixedImagesWarning returns a warning if the name of the service's image refers to different images on
// different nodes, which happens to images that are in no registry.
func (s *summary) mixedImagesWarning() string {
	image := s.svc.Spec.GetTask().GetImage()
	if spec.HasDigest(image) || len(s.svc.Spec.GetTask().GetImages()) > 0 { // the release names exact content
		return ""
	}
	nodesByImage := map[string][]string{}
	lastByArch := map[string]*api.TaskStatus{}
	differ := false
	for _, t := range s.view.TasksOf(s.svc.Id) {
		if t.Version != s.svc.Version || !state.Live(t) {
			continue
		}
		n := s.node(t.NodeId)
		id := t.Status.GetImageId()
		if n == nil || id == "" {
			continue
		}
		nodesByImage[id] = append(nodesByImage[id], n.Name)
		// An image has a different id for each architecture, so only tasks on the same one are compared.
		arch := n.GetFacts().GetArch()
		if other := lastByArch[arch]; other != nil && !isSameImage(other, t.Status) {
			differ = true
		}
		lastByArch[arch] = t.Status
	}
	if !differ {
		return ""
	}
	var all []string
	for id, nodes := range nodesByImage {
		slices.Sort(nodes)
		all = append(all, id+" on "+strings.Join(slices.Compact(nodes), ", "))
	}
	slices.Sort(all)
	return fmt.Sprintf("its tasks run different images named %s: %s; push it to a registry, or load the same one "+
		"on each node and run `orch service restart %s`", image, strings.Join(all, "; "), s.svc.Id)
}

// isSameImage reports whether two tasks run one image, which has a different id in each of Docker's image stores.
func isSameImage(a, b *api.TaskStatus) bool {
	return a.ImageId == b.ImageId || (a.ImageContent != 0 && a.ImageContent == b.ImageContent)
}
