package spec

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// ProjectVolume returns the volume of a service's mount if it follows a folder of a Compose project, or else nil. The
// files of a playbook's volume only reach its new copies.
func ProjectVolume(stack *api.StackSpec, svc *api.ServiceSpec, m *api.Mount) *api.VolumeSpec {
	if m.Type == api.MountVolume && HasComposeSemantics(svc) {
		if vol := DeclaredVolume(stack, m.Source); len(vol.GetFiles()) > 0 {
			return vol
		}
	}
	return nil
}

// WithFileContents returns a volume of a stack with the contents of the files that it starts with. If it has any, the
// result is a copy.
func WithFileContents(stack *api.StackSpec, vol *api.VolumeSpec) *api.VolumeSpec {
	if len(vol.Files) == 0 {
		return vol
	}
	vol = proto.CloneOf(vol)
	for _, f := range vol.Files {
		if config := Find(stack.Configs, f.Name); config != nil {
			f.Content = config.Content
		}
	}
	return vol
}

// AssignedFolder returns a copy of a volume that follows a project, with all that a node needs to deliver its files.
func AssignedFolder(stack *api.StackSpec, vol *api.VolumeSpec, releases []*api.Release) *api.VolumeSpec {
	assigned := WithFileContents(stack, proto.CloneOf(vol))
	assigned.FileVersions = FileVersions(vol, releases...)
	assigned.DeliversEdits = DeliversEdits(stack, vol.Name)
	return assigned
}

// FilePaths returns the paths of the files and links that a volume, which may be nil, starts with.
func FilePaths(vol *api.VolumeSpec) (paths []string) {
	for _, f := range vol.GetFiles() {
		if !f.IsFolder {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// FileVersions returns VolumeSpec.file_versions for a volume and some releases of its stack, sorted by path. That is
// each digest that a file has in the volume or in those releases, and an empty one if any of them lacks the file. Nodes
// use this to tell the files that a release has delivered from those that a task has written.
func FileVersions(vol *api.VolumeSpec, releases ...*api.Release) (all []*api.FileRef) {
	lists := [][]*api.FileRef{vol.Files}
	digests := map[string][]string{}
	for _, r := range releases {
		if released := DeclaredVolume(r.Spec, vol.Name); released != nil {
			lists = append(lists, released.Files)
		}
	}
	for _, f := range slices.Concat(lists...) {
		if !f.IsFolder {
			digests[f.Path] = append(digests[f.Path], f.Digest)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(digests)) {
		versions := digests[name]
		if len(versions) < len(lists) {
			versions = append(versions, "")
		}
		slices.Sort(versions)
		for _, digest := range slices.Compact(versions) {
			all = append(all, &api.FileRef{Path: name, Digest: digest})
		}
	}
	return all
}

// DeliversEdits returns VolumeSpec.delivers_edits for a volume of a stack: whether nodes bring a project's edits into
// its existing copies. They do if some mount has a hash of its files.
func DeliversEdits(stack *api.StackSpec, volume string) bool {
	for _, svc := range stack.GetServices() {
		for _, m := range svc.Task.GetMounts() {
			if m.Source == volume && m.Files != "" {
				return true
			}
		}
	}
	return false
}
