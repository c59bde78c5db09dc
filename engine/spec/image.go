package spec

import (
	"strings"

	"orch/engine/api"
)

// WithoutDigest returns an image's name without its digest: "nginx:1" for "nginx:1@sha256:...".
func WithoutDigest(image string) string {
	name, _, _ := strings.Cut(image, "@")
	return name
}

// HasDigest reports whether an image's name includes a digest.
func HasDigest(image string) bool { return strings.Contains(image, "@") }

// HasMutableTag reports whether a task's image comes from a registry and is named by a tag alone, which may
// refer to another image tomorrow.
func HasMutableTag(t *api.TaskSpec) bool { return IsFromRegistry(t) && !HasDigest(t.Image) }

// IsFromRegistry reports whether nodes may pull a task's image from a registry.
func IsFromRegistry(t *api.TaskSpec) bool {
	return t.GetRuntime() == api.RuntimeDocker && t.Build == nil && t.Pull != api.PullNever
}

// KeptImage returns the image that a service keeps from the stack's previous release, unless the
// deployment follows its tag. It returns "" if the tag is new, if the pull policy wants the tag
// resolved for each release, or if the tag has no digest yet and the service's tasks are replaced
// anyway. svc still has the plain tag, as its playbook gives it.
func KeptImage(old *api.StackSpec, svc *api.ServiceSpec) string {
	if svc.Task.Pull == api.PullAlways {
		return ""
	}
	for _, running := range old.GetServices() {
		runsWithoutDigest := running.Name == svc.Name && running.Task.GetImage() == svc.Task.Image
		if runsWithoutDigest && Version(running.Task) != Version(svc.Task) {
			return "" // adding a digest replaces the tasks, so this is the time to get one without another restart
		}
	}
	return PreviousImage(old, svc)
}

// PreviousImage returns the image that the previous release has for a service's tag: the service's own,
// else another service's, or "" if the tag is new. So a new worker runs the same code as web if both name app:1.
func PreviousImage(old *api.StackSpec, svc *api.ServiceSpec) string {
	found := ""
	for _, running := range old.GetServices() {
		if running.Task.GetBuild() != nil { // its name, such as "build:api", may look like a tag
			continue
		}
		image := running.Task.GetImage()
		if WithoutDigest(image) == svc.Task.Image && (found == "" || running.Name == svc.Name) {
			found = image
		}
	}
	return found
}

// ShortImage returns a task's image for tables: without a registry's digest, but with the short id of a build, which
// has no tag that tells its images apart.
func ShortImage(image string) string {
	if strings.HasPrefix(image, "build:") && !strings.Contains(image, "@sha256:") {
		return image
	}
	return WithoutDigest(image)
}
