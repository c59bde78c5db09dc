package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/volumesnapshot"
)

// checkSnapshots refuses a job that would run without the snapshot that is meant to protect against it. For example,
// web waits for the job migrate, and its rollout takes a snapshot of the database first. If a release only changes
// migrate, web has no rollout, so the migration would run without a snapshot. old may be nil.
func (d *Draft) checkSnapshots(v state.View, old *api.StackSpec) error {
	next := d.Release.Spec
	// After a release that has failed or paused, old may have a version that its service has yet to reach.
	stable := v.Release(next.Name, v.Stack(next.Name).GetStableRelease()).GetSpec()
	isTaken := func(volume, job string) bool {
		return slices.ContainsFunc(next.Services, func(s *api.ServiceSpec) bool {
			hasRollout := hasOtherTasks(old, s) || hasOtherTasks(stable, s)
			return hasRollout && slices.Contains(s.GetUpdate().GetSnapshot(), volume) &&
				slices.Contains(volumesnapshot.JobsBefore(next, s), job)
		})
	}
	for _, svc := range next.Services {
		for _, volume := range svc.GetUpdate().GetSnapshot() {
			for _, job := range volumesnapshot.JobsBefore(next, svc) {
				// A rollback or a secret's new value only runs a migration that has run before.
				mayMigrate := d.resolvesImagesOf(job) && hasOtherTasks(old, spec.Find(next.Services, job))
				if mayMigrate && !isTaken(volume, job) {
					return refusal(Blocked, spec.Problem{Origin: svc.Origin, Text: fmt.Sprintf("job %q would run "+
						"without a snapshot of volume %q: only a rollout of service %q takes one, and that service "+
						"doesn't change. Change it too, as with a variable in env", job, volume, svc.Name)})
				}
			}
		}
	}
	return nil
}

// hasOtherTasks reports whether a stack, which may be nil, lacks a service or has another version of it.
func hasOtherTasks(stack *api.StackSpec, svc *api.ServiceSpec) bool {
	other := spec.Find(stack.GetServices(), svc.Name)
	return other == nil || other.Mode != svc.Mode || spec.Version(other.Task) != spec.Version(svc.Task)
}
