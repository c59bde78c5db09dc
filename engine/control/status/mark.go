package status

import (
	"orch/engine/api"
	"orch/engine/state"
)

// canaryGroup is the name that strategies give to a surge of canaries. Others have names such as "green".
const canaryGroup = "canary"

// TaskMark returns what sets a task apart from the regular replicas of its service, or "". See TaskSummary.mark.
// The service and its newest rollout may be nil.
func TaskMark(v state.View, svc *api.Service, r *api.Rollout, t *api.Task) string {
	// No rollout replaces a console, or the task of a job's run.
	if svc == nil || !state.Live(t) || t.Console != nil || t.Run > 0 {
		return ""
	}
	if t.Version != svc.Version {
		if t.Version == withdrawnVersion(r) {
			return api.MarkWithdrawn // it is newer than its replacement, so "old" would mislead
		}
		return api.MarkOld
	}
	slot := v.Slot(t.SlotId)
	if slot.GetGroup() == canaryGroup {
		return api.MarkCanary
	}
	if slot.GetGroup() != "" || state.SlotRoleOf(slot) == state.SlotStandingIn {
		return api.MarkSurge
	}
	return ""
}

// withdrawnVersion returns the version that a rollout rolls back from, or "" if it is no rollback.
func withdrawnVersion(r *api.Rollout) string {
	if r.GetPhase() == api.PhaseRollback {
		return r.ToVersion
	}
	// An operator's rollback goes forward to the earlier version.
	if r.GetPlain() && !r.Kept {
		return r.FromVersion
	}
	return ""
}
