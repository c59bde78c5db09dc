package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A release usually removes services last, once the others work. That fails if it renames db to postgres, for example:
// the new service would wait for a volume that the old one never gives up. This file recognizes such cases. For routes
// with take_over, see handover.go.
//
// All of this runs in Apply, so a change to any result needs a new command set. judgesAll and RecordsVolumes only stand
// for the sets that introduced a rule.

// isInTheWay reports whether a service that a release removes holds a port, volume or folder that a service of that
// release needs exclusively. It then has to be removed first.
func (w *writer) isInTheWay(old *api.ServiceSpec, next *api.StackSpec) bool {
	if w.set >= judgesAll && takesVolume(old.Task, next) {
		return true
	}
	if w.takesPort(old, next) {
		return true
	}
	return w.set >= RecordsVolumes && takesFolder(old, next)
}

// takesPort reports whether a service of a stack needs a port of the host that old can't share with it.
//
// It goes by numbers, so 53/tcp conflicts with 53/udp, even if old and its replacement each publish both. Since
// judgesAll, it misses a port that old publishes outside host mode, and that the stack only has among its HostPorts.
func (w *writer) takesPort(old *api.ServiceSpec, next *api.StackSpec) bool {
	exclusive := map[uint32]bool{}
	for _, p := range old.Ports {
		// A port that both publish alike routes to the tasks of both, so that renaming a service loses no connection.
		canShare := w.set >= judgesAll && isPublishedAlike(p, next)
		exclusive[p.Publish] = p.Publish > 0 && !canShare // 0 means that it isn't published
	}
	for _, p := range old.Task.GetHostPorts() {
		exclusive[p.Port] = true
	}
	for _, s := range next.Services {
		for _, p := range s.Ports {
			if p.Publish > 0 && exclusive[p.Publish] {
				return true
			}
		}
		for _, p := range s.Task.GetHostPorts() {
			if exclusive[p.Port] {
				return true
			}
		}
	}
	return false
}

// takesFolder reports whether a service of a stack writes to a folder of the host that old writes to as well. Since
// RecordsVolumes, the new service is sent to the folder's node, so both would write to the same data. The new stack's
// spec also serves for old, because a task's own mounts say which folders it writes to.
func takesFolder(old *api.ServiceSpec, next *api.StackSpec) bool {
	folders := spec.FoldersOf(next)
	exclusiveFolders := func(s *api.ServiceSpec) (names []string) {
		for _, d := range spec.DataOf(next, folders, s.Name, s.Task) {
			if d.Kind == api.VolumeFolder && d.Writes && !d.Shared {
				names = append(names, d.Name)
			}
		}
		return names
	}
	for _, folder := range exclusiveFolders(old) {
		for _, s := range next.Services {
			if slices.Contains(exclusiveFolders(s), folder) {
				return true
			}
		}
	}
	return false
}

// isPublishedAlike reports whether all services of a stack that publish the port of old do so in the same way, and not
// in host mode.
func isPublishedAlike(old *api.PortSpec, next *api.StackSpec) bool {
	for _, s := range next.Services {
		for _, p := range s.Ports {
			if p.Publish != old.Publish {
				continue
			}
			if p.Protocol != old.Protocol || p.HostIp != old.HostIp || p.Mode != old.Mode {
				return false
			}
		}
	}
	return old.Mode != api.PortHost
}

// takesVolume reports whether a service of a stack writes to a volume that old writes to as well.
func takesVolume(old *api.TaskSpec, next *api.StackSpec) bool {
	for _, held := range old.GetMounts() {
		if !isExclusiveVolume(held) {
			continue
		}
		// A mount must name a declared volume, so no source should be empty. That an empty one matches any volume is an
		// accident, and only stays because Apply must not change its result for any entry.
		conflicts := func(m *api.Mount) bool {
			return isExclusiveVolume(m) && (held.Source == "" || spec.IsSameVolume(m.Source, held.Source))
		}
		for _, s := range next.Services {
			if slices.ContainsFunc(s.Task.GetMounts(), conflicts) {
				return true
			}
		}
	}
	return false
}

func isExclusiveVolume(m *api.Mount) bool {
	return m.Type == api.MountVolume && !m.ReadOnly && !m.Shared
}
