package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// How a release changes one service. putService works in three steps:
//  1. classifyDeclaration compares the declared spec with the service's rows.
//  2. decideUpdate chooses what to do. The scenario for each choice is in declare_decide.go.
//  3. putService writes the rows.
//
// For example, release 5 gives web a new image. That creates a rollout, but web keeps the spec of release 4 until the
// rollout begins its first op. If release 6 only changes the number of replicas, web gets that spec at once.
//
// Throughout this file, s is the spec that the release r declares, old is the service's stored row, and current is its
// newest rollout, which may have ended or be nil.

// putService updates a service for a release and returns the action of its step, or "" if nothing
// has to be done. Changes that need no new tasks are applied at once. Others are a rollout, and the
// service keeps its spec until that begins. In a stopped stack nothing runs, so nothing has to be
// rolled out.
func (w *writer) putService(r *api.Release, s *api.ServiceSpec, version string, stopped bool) (action string) {
	id := spec.ServiceID(r.Stack, s.Name)
	w.putVersion(r, s, version)
	old := w.Service(id)
	if w.goesBackWithData(r, old, s, version) { // a rollout would run two versions on the same data
		w.switchService(r, old, s, version)
		return api.ActionCreate // as for a new service, the release just waits for the tasks to be ready
	}
	current := w.Rollout(old.GetRolloutId())
	d := w.classifyDeclaration(r, old, s, version, stopped)
	u := decideUpdate(d)
	if u.kind == createRow {
		stability := stableOnceProven
		if stopped {
			stability = stableAtOnce
		}
		w.createService(r, old, s, version, stability)
		return u.action
	}
	if u.dropRollout {
		w.supersedeRollout(old, phrase.NewerRelease)
	}

	svc := shallowService(old)
	switch u.kind {
	case replaceJob:
		w.assignSpec(svc, s, r.Number)
		svc.Version = version
		// A rollback only tolerates the failure of the version that it has set; see rollBackJob.
		svc.Tolerated = old.Tolerated && !d.newVersion
		w.noteSchedule(old, svc)
		if d.rerun {
			setRunVersion(svc, "") // no run has its version now, so the control loop starts one
		}
	case joinRollout: // an unfinished rollout already leads to this version
		w.transferRollout(current, r.Number, s)
		if d.begun { // otherwise the service gets the spec when the rollout begins
			w.assignSpec(svc, s, r.Number)
		}
	case startRollout:
		// A canary that gets 5% of the traffic would get a full share once its rollout ends, so it is stopped first.
		w.stopCanaries(old, current)
		w.supersedeRollout(old, phrase.NewerRelease)
		rollout := w.newRollout(r, s, version)
		rollout.FromVersion, rollout.From = w.rollbackTarget(old, current, d)
		// If this release is a rollback or interrupts one, that target may be the very version that is being left, or
		// the rollout's own. Then it is replaced.
		w.adjustRollbackTarget(rollout, old, current, PaceOf(r, s.Name))
		svc.RolloutId = rollout.Id
		w.put(rolloutTable, rollout)
	case adoptRollout: // a superseded release has completed the rollout, which this one has to undo if it fails
		w.transferRollout(current, r.Number, current.To) // a release only rolls back the rollouts that it owns
		svc.Release = r.Number
	case setSpec:
		w.assignSpec(svc, s, r.Number)
	case keepSpec:
		svc.Release = r.Number
	}
	w.carryOverScale(old, svc)
	w.noteComposeNames(svc, s)
	w.putServiceRow(svc)

	// The service's row is complete. The rest changes other rows.
	w.retryTasks(r, svc) // failing tasks get a fresh start with every release
	w.pruneVersions(svc) // keeps the versions of the rollout, which must be stored by now
	return u.action
}

// assignSpec gives svc, a copy of a service's row, the spec that a release declares.
func (w *writer) assignSpec(svc *api.Service, s *api.ServiceSpec, release uint64) {
	svc.Spec = s
	svc.Release = release
	svc.UpdatedAt = w.now
}

// transferRollout makes a rollout part of a newer release, with the spec that it leads to.
func (w *writer) transferRollout(old *api.Rollout, release uint64, to *api.ServiceSpec) {
	rollout := shallowRollout(old)
	rollout.Release = release
	rollout.To = to
	rollout.Kept = false // it was the earlier release that gave up its rollback
	w.put(rolloutTable, rollout)
}

// classifyDeclaration compares s, whose tasks have the given version, with the service old, which may be nil. The
// fields of declaration say what each result means.
func (w *writer) classifyDeclaration(
	r *api.Release, old *api.Service, s *api.ServiceSpec, version string, stopped bool,
) declaration {
	isNew := old == nil || old.Removed
	d := declaration{
		fresh:     isNew || stopped || old.Spec.GetMode() != s.Mode,
		stopped:   stopped,
		judged:    w.set >= judgesAll,
		job:       s.Mode == api.ModeJob,
		onDemand:  s.Job.GetOnDemand(),
		scheduled: s.Job.GetSchedule() != "",
	}
	if d.fresh {
		return d
	}

	// Compare it with the service's present spec.
	d.newVersion = version != old.Version
	// A job is compared by its spec alone, because jobAction looks at its version separately.
	d.unchanged = (d.job || !d.newVersion) && isSameSpec(old.Spec, s)
	oldCount, newCount := Replicas(old), replicasWithSpec(old, s)
	d.recounted = newCount != oldCount || hasOtherBounds(old.Spec, s)
	d.grows = newCount > oldCount
	d.rerun = !d.newVersion && isStartedByReleases(s.Job) && w.retriesRun(r, old)

	// Compare it with the stable spec. A revision covers the files that tasks reload, which the version leaves out.
	d.revised = version == old.StableVersion && !spec.SameRevision(old.StableSpec, s)
	d.unproven = old.StableSpec == nil
	if d.unchanged && !d.unproven {
		d.ahead = old.StableSpec != old.Spec && !isSameSpec(old.StableSpec, s) // equal pointers save the comparison
	}

	// Compare it with the newest rollout.
	current := w.Rollout(old.RolloutId)
	if current == nil {
		return d
	}
	d.open = isUnfinished(current) && current.Phase != api.PhaseRollback
	d.begun = len(current.Journal) > 0
	d.sameTarget = version == current.ToVersion
	d.stalled = Halted(current) || current.Outcome == api.OutcomeFailed
	d.rolledOut = current.Outcome == api.OutcomeSucceeded
	if w.set >= retriesFirstRollouts && d.stalled && d.unproven {
		// The slots of a new service have no version until its first rollout has run its jobs; see addFirstRollout.
		d.unstarted = !slices.ContainsFunc(w.SlotsOf(old.Id), func(slot *api.Slot) bool { return slot.Version != "" })
	}
	isRollback := isRollbackOf(r, s.Name)
	switch {
	case mayGiveUpRollback(current): // nobody knows yet which version the service ends up with
		d.overtakes = true
	case isRollback && !w.Settled(old): // its rollout is in progress, is halted or has failed
		// An operator's rollback replaces the rollout, even one to the same version, which has another pace. The
		// exception is a rollout to another version that hasn't begun: it has changed nothing that needs undoing.
		d.overtakes = d.begun || d.stalled || d.sameTarget
	}
	return d
}

// rollbackTarget returns the version and the spec that a new rollout of old goes back to if it fails. That is usually
// the stable spec, but without a count of 0 that would stop a running service (withoutOperatorsZero).
func (w *writer) rollbackTarget(
	old *api.Service, current *api.Rollout, d declaration,
) (version string, s *api.ServiceSpec) {
	switch {
	case !d.unproven:
		return old.StableVersion, w.withoutOperatorsZero(old, old.StableSpec)
	case d.judged && d.open && current.From != nil: // judged only keeps older log entries applying as they did
		// Three releases come within seconds, and none has succeeded. The service's own version is the second one,
		// which is only half rolled out, so go back to where that started. See the transcript superseded_unproven.
		return current.FromVersion, current.From
	}
	return old.Version, old.Spec // it isn't proven, but it is what runs
}

// newRollout returns the next rollout of the service s, without a version to roll back to. It deletes the service's
// oldest rollouts.
func (w *writer) newRollout(r *api.Release, s *api.ServiceSpec, version string) *api.Rollout {
	id := spec.ServiceID(r.Stack, s.Name)
	apiVersion := uint32(1)
	if len(s.Update.GetSnapshot()) > 0 {
		apiVersion = 2 // see rollout.APIVersion
	}
	earlier := w.RolloutsOf(id)
	number := nextRolloutNumber(earlier)
	w.pruneRollouts(earlier, number)
	rollout := &api.Rollout{
		Id: RolloutID(id, number), ServiceId: id, Release: r.Number, ToVersion: version, To: s,
		Policy: s.Update, CreatedAt: w.now, Phase: api.PhaseForward, BundleHash: r.BundleHash, ApiVersion: apiVersion,
		ParamsJson: r.ParamsJson,
	}
	if pace := PaceOf(r, s.Name); skipsStrategy(pace) {
		// This is an operator's rollback, for which the engine chooses the ops. With --now, it also skips the waits.
		rollout.Policy = RollbackPolicy(s)
		rollout.Plain = true
		rollout.Hurried = pace == api.PaceNow
	}
	return rollout
}

func isSameSpec(a, b *api.ServiceSpec) bool { return len(spec.Diff(a, b)) == 0 }
