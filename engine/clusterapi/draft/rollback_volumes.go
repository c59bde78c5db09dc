package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// keepInRollback lets a service that returns to a spec without keep_image_volumes keep the volumes that have the data
// of its image's VOLUMEs. That needs a release with them that has succeeded. Until then, some tasks may still have
// their data in their containers, and the volumes only have what a failing version has written, so an automatic
// rollback doesn't keep them either. keep_image_volumes stays off: it would refuse an image with another VOLUME.
func keepInRollback(v state.View, stack *api.StackSpec, svc *api.ServiceSpec) {
	row := v.Service(spec.ServiceID(stack.Name, svc.Name))
	if row == nil || svc.Task.GetRuntime() != api.RuntimeDocker {
		return
	}
	stablePaths := spec.KeptPaths(row.StableSpec.GetTask())
	paths := filter(spec.KeptPaths(row.Spec.GetTask()), func(p string) bool { return slices.Contains(stablePaths, p) })
	if spec.KeepPaths(stack, svc, append(paths, spec.KeptPaths(svc.Task)...)) {
		svc.Update, svc.Rollback = stopFirst(svc.Update), stopFirst(svc.Rollback)
	}
}
