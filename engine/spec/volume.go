package spec

import (
	"maps"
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

// MayName reports whether a declared name becomes the given one for some values of its placeholders.
func MayName(declared, name string) bool {
	if !api.PerTask(declared) {
		return declared == name
	}
	declared, renamed := api.SplitRenamed(declared)
	if isStored := slices.Contains(slices.Collect(maps.Values(renamed)), name); isStored || renamed[name] != "" {
		return isStored
	}
	const wild = "\x00"
	names := api.TaskNames{
		Slot: wild, Node: wild, ID: wild, Service: wild, Stack: wild, Label: func(string) string { return wild },
	}
	parts := strings.Split(names.Fill(declared), wild)
	rest, ok := strings.CutPrefix(name, parts[0])
	for i := 1; ok && i < len(parts)-1; i++ {
		_, rest, ok = strings.Cut(rest, parts[i])
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}
