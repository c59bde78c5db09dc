package state

import "orch/engine/api"

// A stopped stack has no tasks to replace, and no working tasks to return to. So a release that starts it is like a
// first one: it creates the changed services again, waits for their jobs and tasks, and is never rolled back by itself.
//
// A release that leaves the stack stopped succeeds at once, so that its volumes can be restored. If a changed service
// has jobs to run, it gets a first rollout without a step, which waits for the stack's start.

// provesStarts is the command set since which a stopped stack's new versions get their jobs, and are judged.
const provesStarts = 15

// IsColdStart reports whether a release began while nothing in its stack was known to work. Its services may then fail
// until others are up, and it has nothing to be rolled back to.
func (v View) IsColdStart(r *api.Release) bool {
	return r.StartsStack || v.Stack(r.Stack).GetStableRelease() == 0
}

// ComingVersion returns the version of a slot's next task. A slot has none while it waits for the jobs of a first
// rollout, but its volumes are in use all the same.
func (v View) ComingVersion(slot *api.Slot) string {
	if slot.Version == noVersion && v.Cluster().GetVersion() >= provesStarts {
		return v.Service(slot.ServiceId).GetVersion()
	}
	return slot.Version
}

// startsStack reports whether a release that begins now starts its stack, or takes over from one that was doing so.
// st is the stack's row with the release.
func (w *writer) startsStack(r *api.Release, st *api.Stack, wasStopped bool) bool {
	if w.set < provesStarts || st.Stopped {
		return false
	}
	previous := w.Release(r.Stack, r.Number-1)
	return wasStopped || (previous.GetStartsStack() && previous.Outcome == api.OutcomeSuperseded)
}

// declareStopped creates a service again in a stack that stays stopped. old may be nil.
func (w *writer) declareStopped(d declaredService, old *api.Service) {
	// The rollout waits until the stack starts.
	needsRollout := w.needsFirstRollout(d.release, d.spec) && w.bringsOtherTasks(d, old)
	hasWorkAtStart := hasRolloutJobs(d.spec) || len(d.release.Snapshots) > 0
	if w.set >= provesStarts && needsRollout && hasWorkAtStart {
		w.createService(d, old)
		return
	}
	w.createStableService(d.release.Stack, d.releasedSpec(), old)
}

// bringsOtherTasks reports whether a service would need a rollout to reach the declared version. old may be nil.
func (v View) bringsOtherTasks(d declaredService, old *api.Service) bool {
	if d.spec.Mode == api.ModeJob {
		return false
	}
	if old == nil || old.Removed {
		return true
	}
	// A stack may be stopped in the middle of a rollout, when the service has the new version but its jobs haven't run.
	return old.Version != d.version || !v.Settled(old)
}

// hasOutlivedRelease reports whether a rollout is one that has waited for its stack's start.
func (w *writer) hasOutlivedRelease(r *api.Rollout) bool {
	if w.set < provesStarts || r.From != nil {
		return false
	}
	return w.Release(w.Service(r.ServiceId).GetStack(), r.Release).GetOutcome() == api.OutcomeSucceeded
}
