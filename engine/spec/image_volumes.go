package spec

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// A task with keep_image_volumes gets an ordinary volume for each VOLUME of its images at which it mounts nothing. So
// that data has all the guards of other volumes, and a rollback finds the mounts in its release.

// ImageVolumePaths returns the paths at which a task has such volumes.
func ImageVolumePaths(t *api.TaskSpec) (paths []string) {
	for _, m := range t.GetMounts() {
		if m.FromImage {
			paths = append(paths, m.Target)
		}
	}
	return paths
}

// ImageVolumesOptOut returns the edit by which a service does without such volumes.
func ImageVolumesOptOut(svc *api.ServiceSpec) string {
	if HasComposeSemantics(svc) || HasYAMLOrigin(svc) {
		return "add `x-orch-keep-image-volumes: false` to the service"
	}
	return "set keep_image_volumes = False"
}

// SetImageVolumes makes paths the only ones at which a service has such volumes, and declares those in its stack. It
// reports whether that has changed anything; if so, the stack has to be normalized again.
func SetImageVolumes(stack *api.StackSpec, svc *api.ServiceSpec, paths []string) (changed bool) {
	var wanted []string
	for _, p := range paths {
		p = path.Clean(p)
		if path.IsAbs(p) && p != "/" && !isDeclaredAt(svc.Task, p) {
			wanted = append(wanted, p)
		}
	}
	for _, m := range slices.Clone(svc.Task.Mounts) {
		if m.FromImage && !slices.Contains(wanted, m.Target) {
			removeImageVolume(stack, svc, m)
			changed = true
		}
	}
	for _, p := range wanted {
		if !slices.Contains(ImageVolumePaths(svc.Task), p) {
			addImageVolume(stack, svc, p)
			changed = true
		}
	}
	return changed
}

// removeImageVolume removes a mount from a service, and its volume from the stack unless something else mounts that.
func removeImageVolume(stack *api.StackSpec, svc *api.ServiceSpec, m *api.Mount) {
	svc.Task.Mounts = slices.DeleteFunc(svc.Task.Mounts, func(other *api.Mount) bool { return other == m })
	if !slices.ContainsFunc(stack.Services, func(s *api.ServiceSpec) bool { return Mounts(s.Task, m.Source) }) {
		stack.Volumes = slices.DeleteFunc(stack.Volumes, func(v *api.VolumeSpec) bool { return v.Name == m.Source })
	}
}

// addImageVolume mounts a volume at a path of a service, and declares it in the stack.
func addImageVolume(stack *api.StackSpec, svc *api.ServiceSpec, target string) {
	name := imageVolumeName(svc, target)
	svc.Task.Mounts = append(svc.Task.Mounts, &api.Mount{
		Type: api.MountVolume, Source: name, Target: target, FromImage: true, Origin: svc.Origin,
	})
	if DeclaredVolume(stack, name) == nil {
		stack.Volumes = append(stack.Volumes, &api.VolumeSpec{
			Name: name, Driver: "local", OnRemove: api.OnRemoveKeep, Origin: svc.Origin,
		})
	}
}

// isDeclaredAt reports whether a playbook puts something at exactly a path of a task. Docker creates a volume for a
// VOLUME even inside another mount.
func isDeclaredAt(t *api.TaskSpec, target string) bool {
	for _, m := range t.Mounts {
		if !m.FromImage && path.Clean(m.Target) == target {
			return true
		}
	}
	for _, f := range slices.Concat(t.Configs, t.Secrets) {
		if path.Clean(f.Path) == target || path.Clean(f.Folder) == target {
			return true
		}
	}
	return false
}

var notInName = lazyregexp.New(`[^a-zA-Z0-9]+`)

// imageVolumeName returns the name of the volume for a path, such as "db-data-1a2b3c-{slot}". It must never change, or
// services would start on empty volumes. A global service needs no slot in it, as it has a copy on each node anyway.
func imageVolumeName(svc *api.ServiceSpec, target string) string {
	readable := notInName.ReplaceAllString(svc.Name+"-"+path.Base(target), "-")
	sum := sha256.Sum256([]byte(svc.Name + ":" + target))
	name := fmt.Sprintf("%s-%x", strings.TrimRight(readable[:min(len(readable), 48)], "-"), sum[:3])
	if svc.Mode == api.ModeGlobal {
		return name
	}
	return name + "-" + api.TaskPlaceholder("slot")
}
