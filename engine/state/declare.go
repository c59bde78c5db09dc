package state

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// What a release does to one service. It has a step for each service that it has to wait for, or to undo if it fails.
// The step's action says what it waits for:
//   - ActionCreate, ActionScale: the service's tasks to be ready.
//   - ActionRollout: the end of the service's rollout.
//   - ActionReload: the tasks to reload their files.
//   - ActionRun: the job's run.
//   - ActionChange: nothing. The step only exists so that a rollback undoes the change.

// noStep is the action for a service that needs no step.
const noStep = ""

// provesAllChanges is the command set since which a release also has steps for added replicas, and for what earlier
// releases have left unproven.
const provesAllChanges = 5

// declaredService is a service as a release declares it.
type declaredService struct {
	release *api.Release
	spec    *api.ServiceSpec
	version string
}

func (d declaredService) id() string { return spec.ServiceID(d.release.Stack, d.spec.Name) }

func (d declaredService) releasedSpec() releasedSpec {
	return releasedSpec{spec: d.spec, version: d.version, release: d.release.Number}
}

// releasedSpec is a spec that a service may get, with its version and the number of the release that declares it.
type releasedSpec struct {
	spec    *api.ServiceSpec
	version string
	release uint64
}

// putService creates or updates a service for a release, and returns the action of its step.
func (w *writer) putService(d declaredService, stackWasStopped bool) (action string) {
	w.putVersion(d.release, d.spec, d.version)
	old := w.Service(d.id())
	switch {
	case w.goesBackWithData(d, old):
		// A rollout would run two versions on the same data, and a rollback would bring one that doesn't fit the data.
		w.supersedeRollout(old, phrase.NewerRelease) // createStableService would give another reason
		w.createStableService(d.release.Stack, d.releasedSpec(), old)
		return api.ActionCreate
	case stackWasStopped && !d.release.StartsStack:
		w.declareStopped(d, old)
		return noStep // no task starts, so the release has nothing to wait for
	case stackWasStopped && w.bringsOtherTasks(d, old):
		w.createService(d, old) // [start_by_a_release]
		return api.ActionCreate
	case old == nil || old.Removed || old.Spec.GetMode() != d.spec.Mode:
		w.createService(d, old)
		if d.spec.Job.GetOnDemand() {
			return noStep // it starts no task to wait for
		}
		return api.ActionCreate // a scheduled job counts as ready without a run
	}

	svc := shallowService(old)
	if d.spec.Mode == api.ModeJob {
		action = w.updateJob(d, old, svc)
	} else {
		action = w.updateService(d, old, svc)
	}
	w.carryOverScale(old, svc)
	w.noteComposeNames(svc, d.spec)
	w.putServiceRow(svc)
	w.retryTasks(d.release, svc)
	w.pruneVersions(svc) // it keeps the versions of the new rollout, which must be stored by now
	return action
}

// updateJob changes job, a copy of the row old.
func (w *writer) updateJob(d declaredService, old, job *api.Service) (action string) {
	w.assignSpec(job, d.spec, d.release.Number)
	job.Version = d.version
	w.carryOverJobMarks(old, job)
	if isStartedByReleases(d.spec.Job) {
		if d.version != old.Version { // otherwise each release would repeat a migration
			return api.ActionRun
		}
		if w.retriesRun(d.release, old) { // [release_retries_a_job]
			setRunVersion(job, noVersion) // no run has its version now, so the control loop starts one
			return api.ActionRun
		}
	}
	if isSameSpec(old.Spec, d.spec) {
		return noStep
	}
	return api.ActionChange
}

// updateService changes svc, a copy of the row old. A new image needs a rollout, for example, and the service keeps its
// spec until that begins. A new count applies at once.
func (w *writer) updateService(d declaredService, old, svc *api.Service) (action string) {
	rollout := w.Rollout(old.RolloutId)
	switch {
	case w.overtakesRollout(d, old, rollout), w.retriesRollout(d, old, rollout):
		svc.RolloutId = w.replaceRollout(d, old, rollout)
		return api.ActionRollout
	case isHeadingForward(rollout) && rollout.ToVersion == d.version:
		// The service is scaled, or another one is changed, in the middle of a rollout. Without a step, the release
		// would succeed at once, while that rollout can still fail [release_joins_a_rollout].
		w.transferRollout(rollout, d.release.Number, d.spec)
		if hasBegun(rollout) {
			w.assignSpec(svc, d.spec, d.release.Number)
		}
		return api.ActionRollout
	case d.version != old.Version:
		svc.RolloutId = w.replaceRollout(d, old, rollout)
		return api.ActionRollout
	}
	if isHeadingForward(rollout) && !hasBegun(rollout) {
		// The version was changed and changed back while its rollout waited for its turn [superseded_before_its_turn].
		w.supersedeRollout(old, phrase.NewerRelease)
	}
	return w.updateInPlace(d, old, svc)
}

// updateInPlace is updateService for a service that keeps its tasks.
func (w *writer) updateInPlace(d declaredService, old, svc *api.Service) (action string) {
	if d.version == old.StableVersion && !spec.SameRevision(old.StableSpec, d.spec) {
		// A secret with on_change has a new value, which isn't part of the version. The step lets tasks reload it in
		// batches, and lets the release fail if they can't [secret_reloaded].
		w.assignSpec(svc, d.spec, d.release.Number)
		return api.ActionReload
	}
	if isSameSpec(old.Spec, d.spec) {
		svc.Release = d.release.Number
		return w.adoptUnprovenChanges(d, old)
	}
	w.assignSpec(svc, d.spec, d.release.Number)
	if w.set < provesAllChanges {
		return api.ActionChange
	}
	if isUnproven(old) {
		return api.ActionCreate
	}
	if replicasWithSpec(old, d.spec) > Replicas(old) {
		return api.ActionScale // the new tasks may find no room, or crash [monitor_scale]
	}
	return api.ActionChange
}

// adoptUnprovenChanges makes a release that doesn't change a service responsible for what failed or superseded releases
// have done to it.
func (w *writer) adoptUnprovenChanges(d declaredService, svc *api.Service) (action string) {
	if w.set < provesAllChanges {
		return noStep
	}
	if isUnproven(svc) {
		return api.ActionCreate // or the release would succeed although no task is ready [monitor_declared_again]
	}
	// A release has created the service again, as in a stopped stack, and has failed or was superseded.
	if w.set >= provesStarts && svc.Version != svc.StableVersion && svc.RolloutId == "" {
		return api.ActionCreate
	}
	if svc.StableSpec == svc.Spec || isSameSpec(svc.StableSpec, d.spec) { // equal pointers save the comparison
		return noStep
	}
	// If this release fails elsewhere, the service has to go back too, or the stack ends as a mix that no release
	// declared [superseded_and_rolled_back].
	if rollout := w.Rollout(svc.RolloutId); rollout.GetOutcome() == api.OutcomeSucceeded {
		w.transferRollout(rollout, d.release.Number, rollout.To) // a release only rolls back its own rollouts
		return api.ActionRollout
	}
	return api.ActionChange
}

// isUnproven reports whether a service has no stable spec yet.
func isUnproven(svc *api.Service) bool { return svc.StableSpec == nil }

// assignSpec gives svc, a copy of a service's row, the spec that a release declares.
func (w *writer) assignSpec(svc *api.Service, s *api.ServiceSpec, release uint64) {
	svc.Spec = s
	svc.Release = release
	svc.UpdatedAt = w.now
}

func isSameSpec(a, b *api.ServiceSpec) bool { return len(spec.Diff(a, b)) == 0 }
