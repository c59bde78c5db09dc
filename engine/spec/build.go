package spec

import (
	"cmp"
	"path"
	"slices"

	"orch/engine/api"
)

// ImageContext starts a named context of a build that is an image instead of a folder.
const ImageContext = "docker-image://"

// Build is a build with the services that run its image. A sidecar counts as a service, as in Programs.
type Build struct {
	Key      string
	Spec     *api.BuildSpec
	Services []*api.ServiceSpec
}

// BuildKey identifies a build within its stack: equal declarations have the same key.
func BuildKey(b *api.BuildSpec) string { return Hash(WithoutCaches(b))[:12] }

// BuildName returns what TaskSpec.image says for a build: "build:.", "build:api/Dockerfile.prod" or "build:app:dev".
func BuildName(b *api.BuildSpec) string {
	name := cmp.Or(b.GetImage(), b.GetContext())
	switch {
	case len(b.GetCommand()) > 0:
		name = path.Base(b.Command[0])
	case b.GetDockerfile() != "":
		name = path.Join(name, b.Dockerfile)
	}
	return "build:" + name
}

// Builds returns the distinct builds of a stack, in the order of the first service of each.
func Builds(s *api.StackSpec) []*Build {
	var all []*Build
	byKey := map[string]*Build{}
	for _, svc := range Programs(s).Services {
		if svc.GetTask().GetBuild() == nil {
			continue
		}
		key := BuildKey(svc.Task.Build)
		if byKey[key] == nil {
			byKey[key] = &Build{Key: key, Spec: svc.Task.Build}
			all = append(all, byKey[key])
		}
		// Declarations that differ only in their caches are one build, which uses all of those.
		byKey[key].addCaches(svc.Task.Build)
		byKey[key].Services = append(byKey[key].Services, svc)
	}
	return all
}

// StoredImages returns the images of the cluster that a task and its sidecars run, for all platforms.
func StoredImages(t *api.TaskSpec) []*api.PlatformImage {
	// Clip keeps append from writing into the task's own slice.
	all := slices.Clip(t.GetImages())
	for _, side := range t.GetSidecars() {
		all = append(all, side.GetTask().GetImages()...)
	}
	return all
}
