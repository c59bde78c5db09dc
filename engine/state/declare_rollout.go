package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// When a release gives a service a new rollout, and where that returns to if it fails.

// overtakesRollout reports whether a release needs a new rollout even if the service's present one, which may be nil,
// leads to the declared version.
func (v View) overtakesRollout(d declaredService, svc *api.Service, rollout *api.Rollout) bool {
	if v.Settled(svc) {
		return false
	}
	if mayGiveUpRollback(rollout) {
		return true // nobody knows yet which version the service ends up with
	}
	if !isRollbackOf(d.release, d.spec.Name) {
		return false
	}
	if rollout.ToVersion == d.version {
		return true // an operator's rollback has its own pace, so it can't join the rollout [rollback_overtakes]
	}
	// A rollout to another version that only waits for its turn has changed nothing that the rollback has to undo.
	return hasBegun(rollout) || isStalled(rollout)
}

// retriesFirstRollouts is the command set since which a release that changes the count also retries the stalled first
// rollout of a service.
const retriesFirstRollouts = 12

// retriesRollout reports whether a release gives a stalled rollout another attempt, which is what an operator expects
// from deploying again.
func (w *writer) retriesRollout(d declaredService, svc *api.Service, rollout *api.Rollout) bool {
	if !isStalled(rollout) {
		return false
	}
	changesCount := replicasWithSpec(svc, d.spec) != Replicas(svc) || hasOtherBounds(svc.Spec, d.spec)
	if !changesCount {
		return true
	}
	// `orch scale` must not roll out a version that is known to fail [scale_after_a_failure_that_continued]. But a
	// service whose first rollout has started no task has nothing to scale, and would wait forever.
	mayHaveTasks := func(slot *api.Slot) bool { return slot.Version != noVersion }
	return w.set >= retriesFirstRollouts && isUnproven(svc) && !slices.ContainsFunc(w.SlotsOf(svc.Id), mayHaveTasks)
}

// replaceRollout supersedes the previous rollout of a service, which may be nil, and returns the id of the new one.
func (w *writer) replaceRollout(d declaredService, svc *api.Service, previous *api.Rollout) (id string) {
	w.stopCanaries(svc, previous)
	w.supersedeRollout(svc, phrase.NewerRelease)
	return w.addRollout(d, w.rollbackTarget(d, svc, previous))
}

// stableRelease, as Rollout.FromRelease, stands for the service's stable release, if it has one.
const stableRelease = 0

// hasOwnRollbackTarget reports whether a rollout returns to the spec of a particular release instead of the stable one.
// That is so around a rollback, where the stable version may be the very one that doesn't work; see rollbackTarget.
func hasOwnRollbackTarget(r *api.Rollout) bool { return r.FromRelease != stableRelease }

// rollbackTarget returns where a new rollout of a service returns to if it fails. That is usually the stable spec.
// previous is the service's rollout as the release has found it, or nil.
func (w *writer) rollbackTarget(d declaredService, svc *api.Service, previous *api.Rollout) releasedSpec {
	isRollback := isRollbackOf(d.release, d.spec.Name)
	if isRollback && svc.Version != d.version && w.servesEverywhere(svc, svc.Version) {
		// v1 is stable, v2 serves but has a bug, and an operator rolls back before v2's release has ended. If v1 no
		// longer starts, the service has to return to v2.
		return releasedSpec{svc.Spec, svc.Version, svc.Release}
	}
	if isUnfinished(previous) {
		switch {
		case previous.Kept || mayGiveUpRollback(previous):
			// Its old version has failed on the service's data, or still may, whereas its new version has worked.
			return releasedSpec{previous.To, previous.ToVersion, previous.Release}
		case !isRollback && previous.Plain && previous.Phase == api.PhaseForward:
			// An ordinary release interrupts an operator's rollback. Its failure must not bring the bad version back.
			return releasedSpec{previous.To, previous.ToVersion, previous.Release}
		case hasOwnRollbackTarget(previous):
			// The stable version was no choice for the interrupted rollout, and nothing has been proven since.
			return releasedSpec{previous.From, previous.FromVersion, previous.FromRelease}
		}
	}
	if !isUnproven(svc) {
		return releasedSpec{w.withoutOperatorsZero(svc, svc.StableSpec), svc.StableVersion, stableRelease}
	}
	if w.set >= provesAllChanges && isHeadingForward(previous) && previous.From != nil {
		// Three releases come within seconds, and none has succeeded. The service's own version is the second one,
		// which is only half rolled out, so go back to where that started [superseded_unproven].
		return releasedSpec{previous.From, previous.FromVersion, stableRelease}
	}
	return releasedSpec{svc.Spec, svc.Version, stableRelease} // it isn't proven, but it is what runs
}

// keptRollouts is how many rollouts of each service are kept for `orch service inspect`.
const keptRollouts = 5

// addRollout stores the next rollout of a service, which returns to from if it fails. It deletes the oldest ones.
func (w *writer) addRollout(d declaredService, from releasedSpec) (id string) {
	earlier := w.RolloutsOf(d.id())
	number := 1
	for _, r := range earlier {
		number = max(number, RolloutNumber(r.Id)+1)
	}
	for _, r := range earlier {
		if RolloutNumber(r.Id) <= number-keptRollouts {
			w.delete(rolloutTable, r)
		}
	}

	rollout := &api.Rollout{
		Id: RolloutID(d.id(), number), ServiceId: d.id(), CreatedAt: w.now, Phase: api.PhaseForward,
		From: from.spec, FromVersion: from.version, FromRelease: from.release,
		To: d.spec, ToVersion: d.version, Release: d.release.Number,
		Policy: d.spec.Update, BundleHash: d.release.BundleHash, ParamsJson: d.release.ParamsJson, ApiVersion: 1,
	}
	if len(d.spec.Update.GetSnapshot()) > 0 {
		rollout.ApiVersion = 2 // see rollout.APIVersion
	}
	if pace := PaceOf(d.release, d.spec.Name); skipsStrategy(pace) {
		// This is an operator's rollback, for which the engine chooses the ops. With --now, it also skips the waits.
		rollout.Policy = RollbackPolicy(d.spec)
		rollout.Plain = true
		rollout.Hurried = pace == api.PaceNow
	}
	w.put(rolloutTable, rollout)
	return rollout.Id
}

// transferRollout makes a rollout part of a newer release, with the spec that it leads to.
func (w *writer) transferRollout(old *api.Rollout, release uint64, to *api.ServiceSpec) {
	rollout := shallowRollout(old)
	rollout.Release = release
	rollout.To = to
	rollout.Kept = false // it was the earlier release that gave up its rollback
	w.put(rolloutTable, rollout)
}

// stopCanaries stops the surges of a rollout that is being superseded, if that rollout splits the traffic. The
// split ends with the rollout, so a canary with 5% would otherwise get a full share until the next entry. The surges
// are left alone unless the old version serves in every slot. r may be nil.
func (w *writer) stopCanaries(svc *api.Service, r *api.Rollout) {
	if w.set < PacesRollbacks || !TrafficOf(r).Steered || !w.servesEverywhere(svc, r.FromVersion) {
		return
	}
	for _, t := range w.TasksOf(svc.Id) {
		if Wanted(t) && belongsToSurge(w.Slot(t.SlotId)) {
			w.changeTask(&api.TaskChange{
				Id: t.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: phrase.NewerRelease,
			})
		}
	}
}
