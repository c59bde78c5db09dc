package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// A release usually removes services last, once the others work. That fails if it renames db to postgres, for example:
// the new service would wait for a volume that the old one never gives up. Such a service is removed first.

// The command sets since which a volume, and a folder, get a service removed first.
const (
	freesVolumesFirst = 5
	freesFoldersFirst = RecordsVolumes
)

// addRemovalSteps adds a step for each service that a release no longer declares.
func (w *writer) addRemovalSteps(r *api.Release, stackWasStopped bool) {
	declared := map[string]bool{}
	for _, s := range r.Spec.Services {
		declared[s.Name] = true
	}
	for _, old := range w.ServicesOf(r.Stack) {
		if declared[old.Name] || old.Removed {
			continue
		}
		step := &api.ReleaseStep{Service: old.Name, Action: api.ActionRemove}
		// Services are usually removed last. There is no need to wait if nothing runs, and no way to wait if the
		// service's data is being replaced, or another service needs what it holds.
		if stackWasStopped || TakesDataBack(r) || w.isInTheWay(old.Spec, r.Spec) {
			step.State = api.StepDone
			w.removeService(old)
		}
		r.Steps = append(r.Steps, step)
	}
}

// removeService marks a service as removed. The control loop then stops its tasks, and finally deletes its row.
func (w *writer) removeService(old *api.Service) {
	w.supersedeRollout(old, phrase.ServiceRemoved)
	svc := shallowService(old)
	svc.Removed, svc.UpdatedAt = true, w.now
	w.put(serviceTable, svc)
}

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

// takesFolder reports whether a service of a stack writes to a folder of the host that old writes to as well. Placement
// sends that service to the folder's node, so both would write to the same data.
func takesFolder(old *api.ServiceSpec, next *api.StackSpec) bool {
	for _, folder := range exclusiveFolders(next, old) {
		for _, s := range next.Services {
			if slices.Contains(exclusiveFolders(next, s), folder) {
				return true
			}
		}
	}
	return false
}

// exclusiveFolders returns the folders that a service writes to and doesn't share. The stack needn't declare it.
func exclusiveFolders(stack *api.StackSpec, s *api.ServiceSpec) (names []string) {
	for _, d := range spec.DataOf(stack, foldersOf(stack), s.Name, s.Task) {
		if d.Kind == api.VolumeFolder && d.Writes && !d.Shared {
			names = append(names, d.Name)
		}
	}
	return names
}

// takesVolume reports whether a service of a stack writes to a volume that old writes to as well.
func takesVolume(old *api.TaskSpec, next *api.StackSpec) bool {
	for _, oldMount := range old.GetMounts() {
		if !isExclusiveVolume(oldMount) {
			continue
		}
		conflicts := func(m *api.Mount) bool {
			// No valid spec has an empty source. The test only stays so that every entry keeps its result.
			mayBeSame := oldMount.Source == "" || spec.IsSameVolume(m.Source, oldMount.Source)
			return isExclusiveVolume(m) && mayBeSame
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
