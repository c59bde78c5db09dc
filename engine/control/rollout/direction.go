package rollout

import (
	"orch/engine/api"
)

// Suppose that a service was updated from v1 to v2. These are the directions that a rollout can then have:
//
//	                                  From  To  Phase     target  IsRevert  hasAbandonedRollback
//	the update                        v1    v2  forward   v2
//	its automatic rollback            v1    v2  rollback  v1
//	v1 fails too, so v2 returns       v1    v2  forward   v2      yes       yes
//	an operator's rollback            v2    v1  forward   v1      yes
//	v1 fails in that, so v2 returns   v2    v1  rollback  v2      yes
//
// Only the update follows a strategy. All others get their ops from rollback.go. `orch rollback --strategy` counts as
// an update.

// IsRevert reports whether the ToVersion of a rollout, which may be nil, is one that the service returns to without a
// strategy. Failing would bring back the bad version, so a revert is more patient than an update.
func IsRevert(r *api.Rollout) bool { return r.GetPlain() }

// hasAbandonedRollback reports whether the rollback of r, which may be nil, has failed, and r has turned forward again.
func hasAbandonedRollback(r *api.Rollout) bool { return r.GetKept() }

// SkipsWaits reports whether an operator has sped a rollout up, with a full promotion or `orch rollback --now`.
func SkipsWaits(r *api.Rollout) bool { return r.Hurried }

// targetsPreviousVersion reports whether a rollout is bringing its slots to the older of its two versions.
func targetsPreviousVersion(r *api.Rollout) bool {
	if hasAbandonedRollback(r) {
		return false
	}
	if IsRevert(r) {
		return r.Phase != api.PhaseRollback // undoing an operator's rollback returns to the newer version
	}
	return r.Phase == api.PhaseRollback
}

// target returns the version that the rollout is bringing slots to.
func (s *step) target() string {
	if s.rollout.Phase == api.PhaseRollback {
		return s.rollout.FromVersion
	}
	return s.rollout.ToVersion
}

func (s *step) targetSpec() *api.ServiceSpec {
	if s.rollout.Phase == api.PhaseRollback {
		return s.rollout.From
	}
	return s.rollout.To
}
