package rename

import (
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// Which volumes a name with placeholders stands for: data-{slot} in a playbook expands to data-1, data-2 and so on.
// api.PerTask reports whether a name has placeholders. spec.MayName is a looser test than expandsTo, as it doesn't know
// the service.

// pattern matches the names that a declared name has for the tasks of a service. Its first group is the slot's key.
// For data-{slot} of a replicated service, it is `^data-([1-9]\d*)$`.
func pattern(stack string, svc *api.ServiceSpec, declared string) *regexp.Regexp {
	// The placeholders first become markers that no name contains, so that the rest of the name can be quoted.
	const slotMarker, nodeMarker = "\x00", "\x01"
	// A volume that is named after a task is never used by another one, and no volume's name contains a slash.
	const matchesNothing = "/"
	markers := api.TaskNames{Slot: slotMarker, Node: nodeMarker, ID: matchesNothing, Service: svc.Name, Stack: stack}
	quoted := regexp.QuoteMeta(markers.Fill(declared))

	slotKey := `([1-9]\d*)`
	if svc.Mode == api.ModeGlobal {
		slotKey = `([^/]+)` // the name of a node
	}
	wildcards := strings.NewReplacer(slotMarker, slotKey, nodeMarker, ".+")
	return regexp.MustCompile("^" + wildcards.Replace(quoted) + "$")
}

// expandsTo reports whether a declared name stands for the volume with a given name in some task of a service.
func expandsTo(stack string, svc *api.ServiceSpec, declared, name string) bool {
	if !api.PerTask(declared) {
		return declared == name
	}
	// A resolved name lists its exceptions. With data-1=data, data-{slot} stands for data, and not for data-1.
	template, exceptions := api.SplitRenamed(declared)
	for _, stored := range exceptions {
		if stored == name {
			return true
		}
	}
	if exceptions[name] != "" || api.PerTask(name) {
		return false // name is an alias or has placeholders itself, so no volume is stored under it
	}
	return pattern(stack, svc, template).MatchString(name)
}

// mountsAs reports whether some task of a stack gets the volume with a given name by mounting a declared name.
func mountsAs(stack *api.StackSpec, declared, name string) bool {
	if !spec.MayName(declared, name) {
		return false
	}
	return slices.ContainsFunc(stack.Services, func(svc *api.ServiceSpec) bool {
		return spec.Mounts(svc.Task, declared) && expandsTo(stack.Name, svc, declared, name)
	})
}

// isDeclared reports whether some task of a stack gets the volume with a given name, by any declared name.
func isDeclared(stack *api.StackSpec, name string) bool {
	return slices.ContainsFunc(stack.Volumes, func(vol *api.VolumeSpec) bool { return mountsAs(stack, vol.Name, name) })
}
