package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// FirstVolume returns a task's first mount of a volume, or nil. Up to command set 10, this is what bound a slot to its
// node; DataOf says what does now.
func FirstVolume(s *api.TaskSpec) *api.Mount {
	for _, m := range s.GetMounts() {
		if m.Type == api.MountVolume {
			return m
		}
	}
	return nil
}

// Mounts reports whether a task has a mount of this volume, given by its name in the stack.
func Mounts(s *api.TaskSpec, volume string) bool {
	return slices.ContainsFunc(s.GetMounts(), func(m *api.Mount) bool {
		return m.Type == api.MountVolume && m.Source == volume
	})
}

// MayName reports whether a declared name becomes the given one for some values of its placeholders. For example,
// data-{slot} may name data-2.
func MayName(declared, name string) bool {
	if !api.PerTask(declared) {
		return declared == name
	}
	// After a rename, the declared name also lists exceptions. If "data" was renamed to data-{slot}, storedAs is
	// {"data-1": "data"}, because the first slot's data keeps its stored name. Then "data" matches, and "data-1"
	// doesn't.
	pattern, storedAs := api.SplitRenamed(declared)
	for _, stored := range storedAs {
		if stored == name {
			return true
		}
	}
	if storedAs[name] != "" {
		return false // the pattern gives this name, but an exception replaces it
	}
	return matchesPlaceholders(pattern, name)
}

// matchesPlaceholders reports whether a name matches a pattern in which each placeholder stands for any text.
func matchesPlaceholders(pattern, name string) bool {
	const gap = "\x00"
	names := api.TaskNames{
		Slot: gap, Node: gap, ID: gap, Service: gap, Stack: gap, Label: func(string) string { return gap },
	}
	// The name must start with the first fixed part, end with the last, and have the others in between, in order.
	fixed := strings.Split(names.Fill(pattern), gap)
	last := len(fixed) - 1
	rest, ok := strings.CutPrefix(name, fixed[0])
	for i := 1; ok && i < last; i++ {
		_, rest, ok = strings.Cut(rest, fixed[i])
	}
	return ok && strings.HasSuffix(rest, fixed[last])
}
