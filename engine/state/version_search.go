package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// The release of a version isn't always known: a console has none, it may be deleted once the version's tasks have
// ended, and clusters before KnowsWriters don't record it. These functions search the kept releases instead.

// FindDeclaringStack returns the stack's spec for a task whose release isn't known (see ReleaseOf). It prefers the
// service's release or, if that has dropped the task's volumes, the newest one that has them. It never returns nil.
func (v View) FindDeclaringStack(svc *api.Service, task *api.TaskSpec) *api.StackSpec {
	current := v.Release(svc.GetStack(), svc.GetRelease()).GetSpec()
	if declaresVolumes(current, task) {
		return current
	}
	for _, r := range slices.Backward(v.Releases(svc.GetStack())) {
		if declaresVolumes(r.Spec, task) {
			return r.Spec
		}
	}
	if current == nil {
		return &api.StackSpec{Name: svc.GetStack()}
	}
	return current
}

// declaresVolumes reports whether a stack declares all volumes that a task mounts. It is false for a nil stack.
func declaresVolumes(stack *api.StackSpec, task *api.TaskSpec) bool {
	if stack == nil {
		return false
	}
	for _, m := range task.GetMounts() {
		if m.Type == api.MountVolume && spec.DeclaredVolume(stack, m.Source) == nil {
			return false
		}
	}
	return true
}

// keepsFolderReaders is the command set since which the readers of a folder stay with it during a release that drops
// it.
const keepsFolderReaders = 12

// declaringFolders returns the spec of the stack that says who writes to the folders that a task reads. That is usually
// the given spec.
//
// Suppose that web reads a folder which sync writes to, and a release drops both mounts. In the new spec, nothing ties
// web's old task to the folder, but it has to stay there until it is replaced. So the result is then the newest spec in
// which web has the mount.
func (v View) declaringFolders(svc *api.Service, task *api.TaskSpec, stack *api.StackSpec) *api.StackSpec {
	if declaresReadFolders(stack, svc.Name, task) || v.Cluster().GetVersion() < keepsFolderReaders {
		return stack
	}
	for _, r := range slices.Backward(v.Releases(svc.Stack)) {
		if declaresReadFolders(r.Spec, svc.Name, task) {
			return r.Spec
		}
	}
	return stack
}

// declaresReadFolders reports whether a service of a stack mounts all folders that a task mounts read-only.
func declaresReadFolders(stack *api.StackSpec, service string, task *api.TaskSpec) bool {
	for _, m := range task.Mounts {
		if m.Type != api.MountBind || !m.ReadOnly {
			continue
		}
		declared := spec.Find(stack.GetServices(), service).GetTask().GetMounts()
		if !slices.ContainsFunc(declared, func(other *api.Mount) bool { return other.Source == m.Source }) {
			return false
		}
	}
	return true
}

// DeclaredNetwork returns a network as the release of a service declares it. For a task of another version, it falls
// back to the newest release that has the network. It returns nil if none does.
func (v View) DeclaredNetwork(svc *api.Service, name string) *api.NetworkSpec {
	if n := spec.Find(v.Release(svc.Stack, svc.Release).GetSpec().GetNetworks(), name); n != nil {
		return n
	}
	for _, r := range slices.Backward(v.Releases(svc.Stack)) {
		if n := spec.Find(r.Spec.Networks, name); n != nil {
			return n
		}
	}
	return nil
}
