package spec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

var volumeName = lazyregexp.New(`^[a-zA-Z0-9][\w.-]{0,62}$`)

// CheckVolumeName returns an error unless a text without placeholders may be the name of a volume.
func CheckVolumeName(name string) error {
	if !volumeName.MatchString(name) {
		return fmt.Errorf("invalid volume name %q: use 1 to 63 letters, digits, '.', '_' and '-', starting with a "+
			"letter or digit, and leave out the stack", name)
	}
	return nil
}

// CheckRenamedFrom returns why a volume can't be renamed as it declares, or nil.
func CheckRenamedFrom(v *api.VolumeSpec) error {
	slot := api.TaskPlaceholder("slot")
	// api.PerTask tests for placeholders. With the slot filled in, it finds any others, such as the node's.
	switch ofFirstSlot := strings.ReplaceAll(v.RenamedFrom, slot, "1"); {
	case v.RenamedFrom == "":
		return nil
	case v.External:
		return errors.New("orch never renames an external volume: remove renamed_from")
	case v.RenamedFrom == v.Name:
		return errors.New("renamed_from must be the volume's previous name, not its own")
	case api.PerTask(ofFirstSlot), api.PerTask(strings.ReplaceAll(v.Name, slot, "1")):
		return errors.New("with renamed_from, names can only depend on task.slot: use `orch volume rename` for each " +
			"volume instead")
	case api.PerTask(v.RenamedFrom) && !api.PerTask(v.Name):
		return fmt.Errorf("the volumes of several slots can't become one: choose one, as in renamed_from = %q",
			ofFirstSlot)
	default:
		return CheckVolumeName(ofFirstSlot)
	}
}

// checkRenames checks the previous names of volumes.
func (v *validator) checkRenames() {
	renamedTo := map[string]string{}
	for _, vol := range v.spec.Volumes {
		from := vol.RenamedFrom
		if from == "" {
			continue
		}
		switch err := CheckRenamedFrom(vol); {
		case err != nil:
			v.problem(vol.Origin, "volume %q: %v", vol.Name, err)
		case DeclaredVolume(v.spec, from) != nil:
			v.problem(vol.Origin, "volume %q is renamed from %q, which the stack still mounts: use the new name "+
				"everywhere, and give any other volume another name", vol.Name, from)
		case renamedTo[from] != "":
			v.problem(vol.Origin, "volumes %q and %q are both renamed from %q: only one can have its data",
				renamedTo[from], vol.Name, from)
		default:
			renamedTo[from] = vol.Name
		}
	}
}

// IsSameVolume reports whether the names of two volumes in releases are equal, or share data because of a rename. For
// example, one release has "data", and the next renames it to data-{slot}. That name then carries a list which says
// that data-1 is stored as "data", and api.SplitRenamed takes the two apart.
func IsSameVolume(a, b string) bool {
	patternA, renamesOfA := api.SplitRenamed(a)
	patternB, renamesOfB := api.SplitRenamed(b)
	mayNameStored := func(declared string, renamed map[string]string) bool {
		for _, stored := range renamed {
			if MayName(declared, stored) {
				return true
			}
		}
		return false
	}
	return patternA == patternB || mayNameStored(a, renamesOfB) || mayNameStored(b, renamesOfA)
}

// MountsSame is like Mounts for a volume of any release; see IsSameVolume.
func MountsSame(t *api.TaskSpec, volume string) bool {
	return slices.ContainsFunc(t.GetMounts(), func(m *api.Mount) bool {
		return m.Type == api.MountVolume && IsSameVolume(m.Source, volume)
	})
}
