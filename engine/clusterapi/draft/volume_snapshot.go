package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/volumesnapshot"
)

// missingSnapshots warns about jobs that would run without the snapshot that is meant to protect against them. For
// example, web waits for the job migrate, and its rollout takes a snapshot of the database first. If a release only
// changes migrate, web has no rollout, so the migration runs without a snapshot. old may be nil.
func missingSnapshots(old *api.StackSpec, r *api.Release) (warnings []string) {
	if volumesnapshot.IsRollback(r) {
		return nil
	}
	getsNewTasks := func(s *api.ServiceSpec) bool {
		running := spec.Find(old.GetServices(), s.Name)
		return running == nil || running.Mode != s.Mode || spec.Version(running.Task) != spec.Version(s.Task)
	}
	isTaken := func(volume, job string) bool {
		return slices.ContainsFunc(r.Spec.Services, func(s *api.ServiceSpec) bool {
			return slices.Contains(s.GetUpdate().GetSnapshot(), volume) && getsNewTasks(s) &&
				slices.Contains(volumesnapshot.JobsBefore(r.Spec, s), job)
		})
	}
	for _, svc := range r.Spec.Services {
		for _, volume := range svc.GetUpdate().GetSnapshot() {
			for _, job := range volumesnapshot.JobsBefore(r.Spec, svc) {
				if getsNewTasks(spec.Find(r.Spec.Services, job)) && !isTaken(volume, job) {
					warnings = append(warnings, fmt.Sprintf("warning: job %q runs without a snapshot of volume %q: "+
						"only a rollout of service %q takes one, and that service doesn't change. Change it too, as "+
						"with a variable in env, or back the volume up first", job, volume, svc.Name))
				}
			}
		}
	}
	return warnings
}
