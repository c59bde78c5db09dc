package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A release usually removes services last, once the others work. That fails if it renames db to postgres, for example:
// the new service would wait for a volume that the old one never gives up. Such a service is removed first.

// The command sets since which a volume, and a folder, get a service removed first.
const (
	freesVolumesFirst = 5
	freesFoldersFirst = RecordsVolumes
)

// isInTheWay reports whether a service that a release removes holds a port, volume or folder that a service of that
// release needs exclusively. It then has to be removed first.
func (w *writer) isInTheWay(old *api.ServiceSpec, next *api.StackSpec) bool {
	if w.set >= freesVolumesFirst && takesVolume(old.Task, next) {
		return true
	}
	if w.set >= freesFoldersFirst && takesFolder(old, next) {
		return true
	}
	if w.set < comparesTransports {
		return w.takesPortNumber(old, next)
	}
	return slices.ContainsFunc(next.Services, func(s *api.ServiceSpec) bool { return takesPort(old, s) })
}

// nodePort is a port on which a node's ingress or a task listens.
type nodePort struct {
	number uint32
	isUDP  bool // all other protocols use TCP
}

func publishedPort(p *api.PortSpec) nodePort {
	return nodePort{p.Publish, p.Protocol == api.ProtocolUDP}
}

func boundPort(p *api.HostPort) nodePort { return nodePort{p.Port, p.Protocol == api.ProtocolUDP} }

// takesPort reports whether next needs a port of the nodes that old can't share with it.
func takesPort(old, next *api.ServiceSpec) bool {
	oldPublishes := map[nodePort]bool{}
	for _, p := range old.Ports {
		oldPublishes[publishedPort(p)] = p.Publish > 0
	}
	oldBinds := map[nodePort]bool{}
	for _, p := range old.Task.GetHostPorts() {
		oldBinds[boundPort(p)] = true
	}

	// A task that binds a port itself, as a process does, can share it with nobody.
	for _, p := range next.Task.GetHostPorts() {
		if port := boundPort(p); oldBinds[port] || oldPublishes[port] {
			return true
		}
	}
	for _, p := range next.Ports {
		isShared := slices.ContainsFunc(old.Ports, func(other *api.PortSpec) bool { return canShareListener(p, other) })
		if port := publishedPort(p); oldBinds[port] || (oldPublishes[port] && !isShared) {
			return true
		}
	}
	return false
}

// canShareListener reports whether the ingress serves the ports of two services with one listener. That routes to the
// tasks of both, so renaming a service loses no connection.
func canShareListener(a, b *api.PortSpec) bool {
	if a.Mode == api.PortHost || a.Mode != b.Mode {
		return false
	}
	return a.Publish == b.Publish && a.Protocol == b.Protocol && a.HostIp == b.HostIp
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
