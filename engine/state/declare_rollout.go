package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A release gives a service a new rollout if it changes the version (see updateService). This file has the two other
// reasons for one, overtaking and retrying, and stores the rollout. A rollout is stalled if it is halted or has failed.

// overtakesRollout reports whether a release has to replace the service's present rollout, which may be nil, instead of
// joining it or leaving it alone.
func (v View) overtakesRollout(d declaredService, svc *api.Service, rollout *api.Rollout) bool {
	if v.Settled(svc) {
		return false // there is no rollout, or it is over
	}
	if mayGiveUpRollback(rollout) {
		// db is going back from v2 to v1, but returns to v2 if v1 fails on its data. Whichever of them the release
		// declares, only its own rollout makes sure that db gets there.
		return true
	}
	if !isRollbackOf(d.release, d.spec.Name) {
		return false // otherwise, only an operator's rollback overtakes
	}
	if rollout.ToVersion == d.version {
		return true // an operator's rollback has its own pace, so it can't join the rollout [rollback_overtakes]
	}
	// The rollout leads to the version that the operator wants to get rid of. If it only waits for its turn, there is
	// nothing to undo, and updateService drops it.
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
	return w.set >= retriesFirstRollouts && w.hasNeverStarted(svc)
}

// hasNeverStarted reports whether a service's first rollout has yet to give any slot a version, and so a task.
func (v View) hasNeverStarted(svc *api.Service) bool {
	hasVersion := func(slot *api.Slot) bool { return slot.Version != noVersion }
	return isUnproven(svc) && !slices.ContainsFunc(v.SlotsOf(svc.Id), hasVersion)
}

// replaceRollout supersedes the previous rollout of a service, which may be nil, and returns the id of the new one.
func (w *writer) replaceRollout(d declaredService, svc *api.Service, previous *api.Rollout) (id string) {
	w.stopCanaries(svc, previous)
	w.cancelTrial(previous)
	w.supersedeRollout(svc, phrase.NewerRelease)
	return w.addRollout(d, w.rollbackTarget(d, svc, previous))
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
		Policy: w.updatePolicy(d), BundleHash: d.release.BundleHash, ParamsJson: d.release.ParamsJson, ApiVersion: 1,
	}
	if len(rollout.Policy.GetSnapshot()) > 0 {
		rollout.ApiVersion = 2 // engines that don't know snapshots must refuse it; see rollout.APIVersion
	}
	if pace := PaceOf(d.release, d.spec.Name); skipsStrategy(pace) {
		// This is an operator's rollback, for which the engine chooses the ops. With --now, it also skips the waits.
		rollout.Policy = RollbackPolicy(d.spec)
		rollout.Plain = true
		rollout.Hurried = pace == api.PaceNow
	}
	if w.set >= TrialSet {
		rollout.Policy = WithOrderForFiles(rollout.Policy, rollout)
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
// are left alone unless the old version serves in every slot, as clients may need them. r may be nil.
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
