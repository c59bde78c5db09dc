package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// How a rollout turns around in an automatic rollback, and turns forward again if that is given up.

// rollBack turns a rollout around, and stores it. The rollout may have succeeded, if its release has failed elsewhere.
// A rollout without ops has changed nothing, so it ends at once.
func (w *writer) rollBack(old *api.Rollout, reason *api.Phrase) {
	if old.Phase == api.PhaseRollback || old.Outcome == api.OutcomeRolledBack {
		return
	}
	r := shallowRollout(old)
	r.Phase = api.PhaseRollback
	r.Outcome, r.EndedAt = "", nil
	r.Reason, r.ReasonPhrase = w.textOrPhrase(reason)
	r.Generation++
	r.Deadline = nil // it may have passed, which would fail the rollback at once
	r.Hurried = false
	r.Kept = false
	r.HasRun = w.set >= PacesRollbacks && w.hasNewVersionWorked(old) // see mayGiveUpRollback
	if !hasBegun(r) {
		r.Outcome, r.EndedAt = api.OutcomeRolledBack, w.now
		w.put(rolloutTable, r)
		return
	}
	w.markTurningPoint(r)
	w.put(rolloutTable, r)
	w.revertService(r)
}

// hasNewVersionWorked reports whether a rollout has succeeded, or its new version serves everywhere without a failure.
func (v View) hasNewVersionWorked(r *api.Rollout) bool {
	if r.Outcome == api.OutcomeSucceeded {
		return true
	}
	return len(r.FailedTasks) == 0 && v.servesEverywhere(v.Service(r.ServiceId), r.ToVersion)
}

// servesEverywhere reports whether a service has slots, and a version serves in each of them.
func (v View) servesEverywhere(svc *api.Service, version string) bool {
	serves := func(t *api.Task) bool { return t.Version == version && Serving(t) }
	for slot, tasks := range v.SlotTasks(svc.GetId()) {
		if IsRegular(slot) && !slices.ContainsFunc(tasks, serves) {
			return false
		}
	}
	return v.CountRegular(svc.GetId()) > 0
}

// markTurningPoint ends the open op of r, a copy of a rollout's row, with the reason that it is being rolled back.
func (w *writer) markTurningPoint(r *api.Rollout) {
	last := r.Journal[len(r.Journal)-1]
	// Both directions of a plain rollout have the same ops, so its journal must show where it has turned, even if the
	// last op has ended. An OpFail already shows that.
	needsMark := r.Plain && last.Kind != api.OpFail
	if last.EndedAt != nil && !needsMark {
		return
	}
	op := proto.CloneOf(last)
	if op.EndedAt == nil {
		op.EndedAt = w.now
	}
	op.Reason, op.ReasonPhrase = w.textOrPhrase(phrase.RolloutRolledBack)
	replaceLastOp(r, op)
}

// revertService gives a rollout's service the spec and version that the rollout goes back to. The first rollout of a
// new service has no From, and leaves the service as it is.
func (w *writer) revertService(r *api.Rollout) {
	old := w.Service(r.ServiceId)
	if old == nil || old.RolloutId != r.Id || r.From == nil {
		return
	}
	svc := shallowService(old)
	svc.Spec = r.From
	svc.Version = r.FromVersion
	svc.UpdatedAt = w.now
	w.noteSchedule(old, svc) // From may be the spec of a job, whose schedule then counts from now
	w.carryOverScale(old, svc)
	if hasOwnRollbackTarget(r) {
		svc.Release = r.FromRelease
	} else if svc.StableRelease > 0 { // an unproven service has none, and stays with the failed release
		svc.Release = svc.StableRelease
	}
	w.put(serviceTable, svc)
}

// mayGiveUpRollback reports whether an automatic rollback is in progress that may yet be given up. That is so if the
// new version has worked (HasRun) and writes to exclusive data, which it may have migrated beyond what the old one
// reads.
func mayGiveUpRollback(r *api.Rollout) bool {
	isRollingBack := r.Phase == api.PhaseRollback && r.Outcome == ""
	return isRollingBack && r.HasRun && spec.WhyExclusive(r.To.GetTask()) != ""
}

// giveUpRollback gives up the rollback of r, which the caller has copied: its service returns to the new version. The
// rollout turns forward again without its strategy, and the new generation voids what was planned for the rollback.
func (w *writer) giveUpRollback(r *api.Rollout) {
	r.Phase = api.PhaseForward
	r.Plain = true
	r.Kept = true
	r.Policy = RollbackPolicy(r.To)
	r.Generation++
	w.beginRollout(r)
}
