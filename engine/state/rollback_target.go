package state

import "orch/engine/api"

// Where a new rollout returns to if it fails. In the examples, v1, v2 and v3 are successive versions of a service.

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
	if isUnfinished(previous) && leadsToSaferVersion(previous, d) {
		return releasedSpec{previous.To, previous.ToVersion, previous.Release}
	}
	if isUnfinished(previous) && hasOwnRollbackTarget(previous) {
		// One of the cases above has ruled out the stable version for that rollout, and nothing has been proven since.
		return releasedSpec{previous.From, previous.FromVersion, previous.FromRelease}
	}
	if !isUnproven(svc) {
		// This is the usual case. If an operator had scaled the stable spec to 0, a failure must not stop what serves.
		return releasedSpec{w.withoutOperatorsZero(svc, svc.StableSpec), svc.StableVersion, stableRelease}
	}
	if w.set >= provesAllChanges && isHeadingForward(previous) && previous.From != nil {
		// v1, v2 and v3 come within seconds, so none is stable. The service's row has v2, which is only half rolled
		// out, so v3 returns to v1 [superseded_unproven].
		return releasedSpec{previous.From, previous.FromVersion, stableRelease}
	}
	return releasedSpec{svc.Spec, svc.Version, stableRelease} // it isn't proven, but it is what runs
}

// leadsToSaferVersion reports whether the rollout that a release interrupts leads to a version that is safer to return
// to than the stable one.
func leadsToSaferVersion(interrupted *api.Rollout, d declaredService) bool {
	// v2 has worked, and may have migrated the data. The automatic rollback to v1 has failed (Kept), or still may.
	if interrupted.Kept || mayGiveUpRollback(interrupted) {
		return true
	}
	// v2 is stable but has a bug. An operator rolls back to v1, and deploys v3 before that has ended. If v3 fails, it
	// must not bring v2 back. That only applies to an ordinary release, not to a second rollback.
	isOperatorRollingBack := interrupted.Plain && interrupted.Phase == api.PhaseForward
	return isOperatorRollingBack && !isRollbackOf(d.release, d.spec.Name)
}
