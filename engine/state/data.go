package state

import (
	"runtime"
	"sync"
	"weak"

	"orch/engine/api"
	"orch/engine/spec"
)

// Which volumes and folders tie a task to its node. The task's own spec doesn't tell: its stack says whether a volume
// is local, and whether another service writes to a folder that the task only reads. Apply calls DataOf, so a change
// to its result needs a new command set.

// DataOf returns the data that ties the tasks of a service's version to their nodes; see spec.DataOf. It reads no
// release for a version without mounts.
func (v View) DataOf(service, version string) []spec.Data {
	svc := v.Service(service)
	task := v.Version(service, version).GetTask()
	if task == nil && svc.GetVersion() == version { // a safeguard, as the current version's row is never pruned
		task = svc.GetSpec().GetTask()
	}
	if svc == nil || len(task.GetMounts()) == 0 {
		return nil
	}
	if r := v.ReleaseOf(svc, version); r != nil {
		return spec.DataOf(r.Spec, foldersOf(r.Spec), svc.Name, task)
	}
	// The version is a console's, or its release is deleted or was never recorded; see version_search.go.
	stack := v.FindDeclaringStack(svc, task)
	return spec.DataOf(stack, foldersOf(v.declaringFolders(svc, task, stack)), svc.Name, task)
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
