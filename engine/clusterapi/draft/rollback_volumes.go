package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// keepImageVolumesInRollback keeps a rollback from detaching the volumes for an image's VOLUMEs. For example, release 4
// has turned on keep_image_volumes for redis, whose /data has been in a volume since. Release 3 has no such mount, so a
// rollback to it would start redis empty. This adds the mount to svc, the spec from release 3.
//
// It only keeps the paths that the service's stable spec has, too. Until release 4 has succeeded, some tasks may still
// have their data in their containers, and the volumes only have what a failing version has written. An automatic
// rollback doesn't keep them either.
//
// keep_image_volumes itself stays off, because agents would then refuse an older image that has another VOLUME.
func keepImageVolumesInRollback(v state.View, stack *api.StackSpec, svc *api.ServiceSpec) {
	row := v.Service(spec.ServiceID(stack.Name, svc.Name))
	if row == nil || svc.Task.GetRuntime() != api.RuntimeDocker {
		return
	}
	stablePaths := spec.ImageVolumePaths(row.StableSpec.GetTask())
	isStable := func(p string) bool { return slices.Contains(stablePaths, p) }
	paths := filter(spec.ImageVolumePaths(row.Spec.GetTask()), isStable)
	if spec.SetImageVolumes(stack, svc, append(paths, spec.ImageVolumePaths(svc.Task)...)) {
		// The old and the new task of a slot would write to the same volume, so they must not overlap.
		svc.Update, svc.Rollback = stopFirst(svc.Update), stopFirst(svc.Rollback)
	}
}
