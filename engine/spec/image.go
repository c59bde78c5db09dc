package spec

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// Tag returns an image's name as a playbook gives it, without the digest that a release adds to it.
func Tag(image string) string {
	tag, _, _ := strings.Cut(image, "@")
	return tag
}

// ComposeLabel is the label of a stack that is run from a Compose file. Its value is the project's name.
const ComposeLabel = "compose.project"

// CorrectedLabel is a label that the Compose importer gives to services. Code tests it to see whether a service comes
// from a Compose file and has the present translation. Services that still have the translation of orch 0.1.0 lack it.
// Its name has no dot, because such a label would need a grant.
const CorrectedLabel = "orch-compose"

// IsFromComposeFile reports whether a Compose file has declared a stack or a service, which may be a nil pointer.
func IsFromComposeFile(s interface{ GetOrigin() string }) bool {
	file, _, _ := strings.Cut(strings.ToLower(s.GetOrigin()), ":")
	return strings.HasSuffix(file, ".yml") || strings.HasSuffix(file, ".yaml")
}

// UnmountedDataHint returns a hint about the paths where an image keeps data and its service mounts nothing, or "" if
// they are scratch paths or a Compose file has asked for that. stack may be nil.
func UnmountedDataHint(stack *api.StackSpec, svc *api.ServiceSpec, paths []string) string {
	paths = slices.DeleteFunc(slices.Clone(paths), api.IsScratchPath)
	// A service with this label gets volumes for such paths, unless its Compose file has turned that off.
	if len(paths) == 0 || svc.Labels[CorrectedLabel] != "" {
		return ""
	}
	advice := ": mount a volume there, or tmpfs() if it may be lost"
	if IsFromComposeFile(stack) {
		advice = ", as an earlier version of orch deployed it; the next change of the service's image or environment " +
			"gives it a volume, and asks before it deletes the present data"
	}
	return fmt.Sprintf("its image's data in %s is deleted with each task%s", strings.Join(paths, " and "), advice)
}

// HasMutableTag reports whether a task's image comes from a registry and is named by a tag alone, which may
// refer to another image tomorrow.
func HasMutableTag(t *api.TaskSpec) bool {
	isFromRegistry := t.GetRuntime() == api.RuntimeDocker && t.Build == nil && t.Pull != api.PullNever
	return isFromRegistry && t.Image == Tag(t.Image)
}

// KeptImage returns the image that a service keeps from the stack's previous release, so that a moved
// tag changes nothing by itself. It returns "" if the tag is new, if the pull policy wants the tag
// resolved for each release, or if the tag has no digest yet and the service's tasks are replaced
// anyway. svc still has the plain tag, as its playbook gives it.
func KeptImage(old *api.StackSpec, svc *api.ServiceSpec) string {
	if svc.Task.Pull == api.PullAlways {
		return ""
	}
	for _, running := range old.GetServices() {
		runsWithoutDigest := running.Name == svc.Name && running.Task.GetImage() == svc.Task.Image
		if runsWithoutDigest && Version(running.Task) != Version(svc.Task) {
			return ""
		}
	}
	return PreviousImage(old, svc)
}

// PreviousImage returns the image that the previous release has for a service's tag: the service's own,
// else another service's, or "" if the tag is new.
func PreviousImage(old *api.StackSpec, svc *api.ServiceSpec) string {
	found := ""
	for _, running := range old.GetServices() {
		if running.Task.GetBuild() != nil { // its name, such as "build:api", may look like a tag
			continue
		}
		image := running.Task.GetImage()
		if Tag(image) == svc.Task.Image && (found == "" || running.Name == svc.Name) {
			found = image
		}
	}
	return found
}
