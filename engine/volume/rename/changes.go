package rename

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// Releases only have stored names. This file translates them back, so that a plan shows the names in the playbook.

// Declared returns the name that a volume had in its stack before Resolve.
func (n *Names) Declared(stored string) string {
	name, _ := api.SplitRenamed(cmp.Or(n.declared[stored], stored))
	return name
}

// Changes is like spec.Changes for a stack that was resolved. It adds the renames, and uses the declared names.
func (n *Names) Changes(old, stack *api.StackSpec) []*api.Change {
	if len(n.table.Aliases) == 0 {
		return spec.Changes(old, stack)
	}
	changes := spec.Changes(withNamesOf(old, stack), stack)
	for _, c := range changes {
		if c.Kind == "volume" {
			c.Name = n.Declared(c.Name)
		}
		// After a rename from data to data-{slot}, the name lists the exception data-1=data. Such lists are internal,
		// so they are only shown if nothing else has changed.
		for _, field := range c.Fields {
			before, after := withoutExceptions(field.Old), withoutExceptions(field.New)
			if before != after {
				field.Old, field.New = before, after
			}
		}
	}
	return slices.Concat(n.Renames, changes)
}

// withNamesOf returns a clone of an old stack, which may be nil, whose volumes are named as in the next one. Otherwise,
// a volume that gets or loses a per-slot name would be shown as dropped and created.
func withNamesOf(old, next *api.StackSpec) *api.StackSpec {
	if old == nil {
		return nil
	}
	old = proto.CloneOf(old)
	for _, before := range old.Volumes {
		for _, after := range next.Volumes {
			if !spec.IsSameVolume(before.Name, after.Name) {
				continue
			}
			seemsDropped := spec.DeclaredVolume(next, before.Name) == nil
			seemsCreated := spec.DeclaredVolume(old, after.Name) == nil
			if seemsDropped && seemsCreated {
				before.Name = after.Name
			}
		}
	}
	spec.Normalize(old) // the new names may sort differently
	return old
}

// withoutExceptions returns the quoted value of a field without the list that api.JoinRenamed has added, if any.
func withoutExceptions(value string) string {
	if name, exceptions := api.SplitRenamed(strings.Trim(value, `"`)); exceptions != nil {
		return `"` + name + `"`
	}
	return value
}
