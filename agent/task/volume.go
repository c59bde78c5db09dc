package task

import (
	"errors"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// Runtimes share these types with the guard of volumes, which also runs in the engine's simulator.
type (
	Volume  = volumeorders.Volume
	Claim   = volumeorders.Claim
	Blocked = volumeorders.Blocked
)

// VolumeID returns the id of a volume of t, or of a folder by its path.
func (t *Task) VolumeID(name string) string { return api.VolumeID(t.Stack, name) }

// Generation returns the generation of a managed volume that t is for.
func (t *Task) Generation(name string) uint64 { return t.Generations[t.VolumeID(name)] }

// Writes reports whether t has a writable mount of a volume.
func (t *Task) Writes(name string) bool { return volumeorders.Writes(t.Spec, name) }

// MayWrite reports whether t may write to a row's present generation. A folder only counts for tasks of other stacks if
// they mount it or a part of it: some bind the host's whole file system.
func (t *Task) MayWrite(v *api.Volume) bool {
	return slices.ContainsFunc(t.Spec.GetMounts(), func(m *api.Mount) bool { return !m.ReadOnly && t.isMountOf(m, v) })
}

// isMountOf reports whether one of t's mounts gives access to a volume's present generation.
func (t *Task) isMountOf(m *api.Mount, v *api.Volume) bool {
	isOwnStack := t.Stack == v.Stack()
	if v.Kind == api.VolumeFolder {
		source := path.Clean(m.Source)
		isWithin := strings.HasPrefix(source+"/", v.Name()+"/")
		isParentInOwnStack := isOwnStack && strings.HasPrefix(v.Name(), source+"/")
		return m.Type == api.MountBind && (isWithin || isParentInOwnStack)
	}
	if m.Type != api.MountVolume {
		return false
	}
	if v.Kind == api.VolumeExternal {
		isExternal := func(s *api.VolumeSpec) bool { return s.External && s.Name == m.Source }
		return m.Source == v.Name() && slices.ContainsFunc(t.Volumes, isExternal)
	}
	if isOwnStack && m.Source == v.Name() && t.Generation(m.Source) == v.Generation {
		return true
	}
	// Any stack can declare a managed volume as external, under the name that it has in its runtime.
	return m.Source == api.VolumeName(v.Id, v.Generation)
}

// MissingFolder is the Blocked for a folder that a task only reads. The engine has no row for such a folder, so it only
// learns of the problem from the task's status.
type MissingFolder string

// Error implements error.
func (m MissingFolder) Error() string { return string(m) }

// Unwrap returns the error as a Blocked.
func (m MissingFolder) Unwrap() error { return Blocked(m) }

// AsBlocked returns the Blocked in err's chain, or "".
func AsBlocked(err error) (b Blocked) {
	errors.As(err, &b)
	return b
}
