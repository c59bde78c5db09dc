package spec

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// Folders is an index of the host folders that the services of a stack write to. Global services take no part: they run
// on every node, whoever writes there. It never changes, and keeps no reference to the stack.
type Folders struct {
	writers map[string][]string // names of services, by clean path
	paths   []string            // the keys of writers, sorted
	global  map[string]bool     // by name of the service
}

// FoldersOf returns the folders of a stack, which may be nil.
func FoldersOf(stack *api.StackSpec) *Folders {
	f := &Folders{writers: map[string][]string{}, global: map[string]bool{}}
	for _, svc := range stack.GetServices() {
		if svc.Mode == api.ModeGlobal {
			f.global[svc.Name] = true
			continue
		}
		for _, m := range svc.Task.GetMounts() {
			if !m.ReadOnly && isDataFolder(m) {
				path := SourceOf(stack, svc.Name, m)
				f.writers[path] = append(f.writers[path], svc.Name)
			}
		}
	}
	f.paths = slices.Sorted(maps.Keys(f.writers))
	return f
}

// writtenByOthers returns the folders that other services write to, and that overlap with a path that a service mounts.
func (f *Folders) writtenByOthers(service, mounted string) (all []Data) {
	if f.global[service] {
		return nil
	}
	add := func(path string) {
		if slices.ContainsFunc(f.writers[path], func(other string) bool { return other != service }) {
			all = append(all, Data{Kind: api.VolumeFolder, Name: path, Indirect: path != mounted})
		}
	}
	// First come the folders around the path, then the path itself.
	for i := range len(mounted) {
		if mounted[i] == '/' {
			add(mounted[:i])
		}
	}
	add(mounted)
	// The folders inside it have a common prefix, so they are next to each other in the sorted list.
	i, _ := slices.BinarySearch(f.paths, mounted+"/")
	for ; i < len(f.paths) && Inside(f.paths[i], mounted); i++ {
		add(f.paths[i])
	}
	return all
}
