package spec

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// CheckVolumeFiles returns why a volume can't start with files, or "".
func CheckVolumeFiles(v *api.VolumeSpec) string {
	if len(v.Files) == 0 {
		return ""
	}
	if v.External || v.Unpinned || api.OptionsHash(v.Driver, v.Options) != defaultOptionsHash {
		return "only a volume without external, driver, options and pin can start with files, because any other " +
			"may have data already"
	}
	return ""
}

// defaultOptionsHash is the hash of a volume with the default driver and no options.
var defaultOptionsHash = api.OptionsHash("", nil)

// checkFiles checks the files of volumes and of whole folders, and the flags of tmpfs mounts.
func (v *validator) checkFiles() {
	for _, vol := range v.spec.Volumes {
		if why := CheckVolumeFiles(vol); why != "" {
			v.problem(vol.Origin, "volume %q: %s", vol.Name, why)
		}
		for _, f := range vol.Files {
			if Find(v.spec.Configs, f.Name) == nil {
				v.problem(vol.Origin, "volume %q: config %q is not in the stack", vol.Name, f.Name)
			}
			isRoot := f.Path == "." && f.IsFolder
			if !IsInner(f.Path) && !isRoot {
				v.problem(vol.Origin, "volume %q: %q is not a path inside it", vol.Name, f.Path)
			}
		}
	}
	for _, s := range v.spec.Services {
		// If a task gets a whole folder, each entry is a config, and its Folder is where the task gets that folder.
		// IsFolder marks an entry that is a subfolder.
		for _, f := range s.Task.GetConfigs() {
			switch {
			case f.Folder == "" && (f.IsLink || f.IsFolder):
				v.problem(s.Origin, "service %q: config %q is a link or a subfolder, but in no folder", s.Name, f.Name)
			case f.Folder != "" && !isFixedInFolder(f):
				v.problem(s.Origin, "service %q: config %q is not a fixed file inside %s", s.Name, f.Name, f.Folder)
			}
		}
		for _, m := range s.Task.GetMounts() {
			for _, flag := range m.Flags {
				if !api.IsTmpfsFlag(flag) {
					v.problem(cmp.Or(m.Origin, s.Origin), "service %q: tmpfs has no option %q", s.Name, flag)
				}
			}
		}
	}
}

// isFixedInFolder reports whether a config of a whole folder is inside that, and never changes while its task runs.
func isFixedInFolder(f *api.FileRef) bool {
	if f.Writable || f.OnChange != "" {
		return false
	}
	name, isBelow := strings.CutPrefix(f.Path, f.Folder+"/")
	return path.IsAbs(f.Folder) && isBelow && IsInner(name)
}

// IsInner reports whether a path is clean and relative, and names something inside the folder that it starts from.
func IsInner(name string) bool { return fs.ValidPath(name) && name != "." }

// HasWritableConfig reports whether a task, which may be nil, may change any of its configs.
func HasWritableConfig(t *api.TaskSpec) bool {
	return slices.ContainsFunc(t.GetConfigs(), (*api.FileRef).GetWritable)
}

// ReplacesWritableConfig reports whether a task that follows another gets other content for a config that the other
// may change, or loses it. Side by side, each would write to its own. Both may be nil.
func ReplacesWritableConfig(old, next *api.TaskSpec) bool {
	return slices.ContainsFunc(old.GetConfigs(), func(ref *api.FileRef) bool {
		return ref.Writable && WritableConfigAt(next, cmp.Or(ref.Path, "/"+ref.Name)).GetDigest() != ref.Digest
	})
}

// WritableConfigAt returns the writable config that a task, which may be nil, has at a path; or nil.
func WritableConfigAt(t *api.TaskSpec, path string) *api.FileRef {
	for _, ref := range t.GetConfigs() {
		if ref.Writable && cmp.Or(ref.Path, "/"+ref.Name) == path {
			return ref
		}
	}
	return nil
}
