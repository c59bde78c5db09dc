package rename

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// Declared returns the name that a volume had in its stack before Resolve.
func (n *Names) Declared(stored string) string {
	name, _ := api.SplitRenamed(cmp.Or(n.declared[stored], stored))
	return name
}

// Changes is like spec.Changes for a stack that was resolved. It adds the renames, and uses the declared names.
func (n *Names) Changes(old, stack *api.StackSpec) []*api.Change {
	if len(n.row.Aliases) == 0 {
		return spec.Changes(old, stack)
	}
	if old = proto.CloneOf(old); old != nil {
		for _, was := range old.Volumes { // a volume that gets or loses per-slot names is neither dropped nor created
			for _, vol := range stack.Volumes {
				if spec.IsSameVolume(was.Name, vol.Name) && spec.DeclaredVolume(stack, was.Name) == nil &&
					spec.DeclaredVolume(old, vol.Name) == nil {
					was.Name = vol.Name
				}
			}
		}
		spec.Normalize(old)
	}
	changes := spec.Changes(old, stack)
	for _, c := range changes {
		if c.Kind == "volume" {
			c.Name = n.Declared(c.Name)
		}
		for _, f := range c.Fields {
			if was, is := withoutRenamed(f.Old), withoutRenamed(f.New); was != is {
				f.Old, f.New = was, is
			}
		}
	}
	return slices.Concat(n.Renames, changes)
}

// withoutRenamed returns the value of a field without the list of api.JoinRenamed.
func withoutRenamed(value string) string {
	if name, renamed := api.SplitRenamed(strings.Trim(value, `"`)); renamed != nil {
		return `"` + name + `"`
	}
	return value
}
