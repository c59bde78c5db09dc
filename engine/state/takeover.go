package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// inTheWay reports whether a service that is removed holds a resource that one of the new services
// needs to itself: a port of its host, or, since command set 5, a volume. Since then both may
// publish one port, which leads to the tasks of either, so that renaming a service loses no
// connection.
func inTheWay(old *api.ServiceSpec, new *api.StackSpec, handsOver bool) bool {
	taken := map[uint32]bool{}
	for _, p := range old.Ports {
		taken[p.Publish] = p.Publish > 0 && !(handsOver && publishedAlike(p, new))
	}
	if handsOver && takesVolume(old.Task, new) {
		return true
	}
	for _, p := range old.Task.GetHostPorts() {
		taken[p.Port] = true
	}
	for _, s := range new.Services {
		for _, p := range s.Ports {
			if taken[p.Publish] && p.Publish > 0 {
				return true
			}
		}
		for _, p := range s.Task.GetHostPorts() {
			if taken[p.Port] {
				return true
			}
		}
	}
	return false
}

// takesFolder reports whether a service of a stack writes to a folder of the host that old writes to as well. Since
// command set 11 both run on the folder's node.
func takesFolder(old *api.ServiceSpec, new *api.StackSpec) bool {
	folders := spec.FoldersOf(new)
	writes := func(s *api.ServiceSpec) []spec.Data {
		return slices.DeleteFunc(spec.DataOf(new, folders, s.Name, s.Task), func(d spec.Data) bool {
			return d.Kind != api.VolumeFolder || !d.Writes || d.Shared
		})
	}
	for _, was := range writes(old) {
		for _, s := range new.Services {
			if slices.ContainsFunc(writes(s), func(d spec.Data) bool { return d.Name == was.Name }) {
				return true
			}
		}
	}
	return false
}

// publishedAlike reports whether all services of a stack that publish a port publish it in the same
// way.
func publishedAlike(old *api.PortSpec, new *api.StackSpec) bool {
	for _, s := range new.Services {
		for _, p := range s.Ports {
			if p.Publish == old.Publish &&
				(p.Protocol != old.Protocol || p.HostIp != old.HostIp || p.Mode != old.Mode) {
				return false
			}
		}
	}
	return old.Mode != api.PortHost
}

// takesVolume reports whether a service of a stack writes to a volume that old writes to as well.
func takesVolume(old *api.TaskSpec, new *api.StackSpec) bool {
	writes := func(t *api.TaskSpec, source string) bool {
		return slices.ContainsFunc(t.GetMounts(), func(m *api.Mount) bool {
			return m.Type == api.MountVolume && !m.ReadOnly && !m.Shared &&
				(source == "" || spec.IsSameVolume(m.Source, source))
		})
	}
	for _, m := range old.GetMounts() {
		for _, s := range new.Services {
			if writes(&api.TaskSpec{Mounts: []*api.Mount{m}}, "") && writes(s.Task, m.Source) {
				return true
			}
		}
	}
	return false
}
