package state

import (
	"runtime"
	"slices"
	"sync"
	"weak"

	"orch/engine/api"
	"orch/engine/spec"
)

// Which volumes and folders tie a task to its node. The task's own spec doesn't tell: its stack says whether a volume
// is local, and whether another service writes to a folder that the task only reads. So the functions here first find
// the stack's spec for the task's version. The method depends on the cluster's command set:
//   - Since 13 (KnowsWriters), a version names its release, whose spec answers both questions.
//   - In 12 (keepsReaders), Declaring searches the kept releases for the volumes, and sharingFolders for the folders.
//   - Before 12, the spec from Declaring answers both.
//
// Current clusters still use both searches for versions without a release. Apply calls DataOf, so a change to the
// result of any of these paths needs a new command set.

// DataOf returns the data that ties the tasks of a service's version to their nodes; see spec.DataOf. It reads no
// release for a version without mounts.
func (v View) DataOf(service, version string) []spec.Data {
	svc := v.Service(service)
	task := v.Version(service, version).GetTask()
	// This is only a safeguard: putVersion stores a row for each declared version, and the current one's is kept.
	if task == nil && svc.GetVersion() == version {
		task = svc.GetSpec().GetTask()
	}
	if svc == nil || len(task.GetMounts()) == 0 {
		return nil
	}
	if r := v.ReleaseOf(svc, version); r != nil {
		return spec.DataOf(r.Spec, foldersOf(r.Spec), svc.Name, task)
	}
	// The version is a console's, its release was deleted after its tasks had ended, or the command set is below 13.
	stack := v.Declaring(svc, task)
	return spec.DataOf(stack, foldersOf(v.sharingFolders(svc, task, stack)), svc.Name, task)
}

// keepsReaders is the command set since which the readers of a folder stay with it during a release that drops it.
const keepsReaders = 12

// sharingFolders returns the spec of the stack that says who writes to the folders that a task reads. That is usually
// the given spec.
//
// Suppose that web reads a folder which sync writes to, and a release drops both mounts. In the new spec, nothing ties
// web's old task to the folder, but it has to stay there until it is replaced. So the result is then the newest spec in
// which web has the mount.
func (v View) sharingFolders(svc *api.Service, task *api.TaskSpec, stack *api.StackSpec) *api.StackSpec {
	if declaresReadFolders(stack, svc.Name, task) || v.Cluster().GetVersion() < keepsReaders {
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

// knownFolders has the *spec.Folders of each stack that is still in memory, by a weak pointer to the stack.
var knownFolders sync.Map

// foldersOf returns the folders of a release's stack. Rows never change, so it reads a stack only once, and not again
// for each of its services in each pass.
func foldersOf(stack *api.StackSpec) *spec.Folders {
	key := weak.Make(stack)
	if folders, ok := knownFolders.Load(key); ok {
		return folders.(*spec.Folders)
	}
	folders, lostRace := knownFolders.LoadOrStore(key, spec.FoldersOf(stack))
	if !lostRace {
		runtime.AddCleanup(stack, knownFolders.Delete, any(key)) // the entry goes when the stack is collected
	}
	return folders.(*spec.Folders)
}

// Declaring returns the stack's spec for a task whose release isn't known (see ReleaseOf). It prefers the service's
// release. If that has dropped the task's volumes, it takes the newest release that has them. It never returns nil.
func (v View) Declaring(svc *api.Service, task *api.TaskSpec) *api.StackSpec {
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

// TaskData returns the data of a task with the placeholders in its names filled in, so that api.VolumeID of each is the
// id of a row. The task must have a node.
func (v View) TaskData(t *api.Task) []spec.Data {
	all := v.DataOf(t.ServiceId, t.Version) // a new slice
	for i, d := range all {
		if api.PerTask(d.Name) { // it has placeholders
			all[i].Name = d.NameFor(NamesOf(v, t))
		}
	}
	return all
}
