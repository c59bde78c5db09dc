package reconcile

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
)

// versionOfNewSlot returns the version at which a slot starts, or "" if it has to wait for its rollout.
func (s *service) versionOfNewSlot() string {
	// A service is settled unless it has a rollout that is under way, waits for an operator or has failed.
	if s.view.Settled(s.svc) {
		return s.svc.Version
	}
	r := s.view.Rollout(s.svc.RolloutId)
	switch {
	case r.Phase != api.PhaseForward || r.Outcome == api.OutcomeFailed:
		// The rollout won't move any more slots forward. A rollback has reset the service's version to the old one.
		return s.svc.Version
	case rollout.IsRevert(r):
		return r.ToVersion // an operator's rollback is leaving the bad version
	case s.isWokenBy(r):
		// The rollout has woken the service, and updates this slot next. The old version would start only to be
		// stopped.
		return ""
	}
	return r.FromVersion // scaling must not spread an unproven version, so the rollout updates the slot later
}

// correctVersion sets the version of a slot if no rollout is going to, and returns the slot as it will be.
func (s *service) correctVersion(slot *api.Slot) *api.Slot {
	if slot.Version != s.svc.Version && s.view.Settled(s.svc) {
		return s.setVersion(slot, s.svc.Version) // a plan from before the release was applied after it
	}
	if slot.Version != "" {
		return slot
	}
	// A rollout has woken the service (see isWokenBy), but was paused before it could update the slot. The service
	// would stay down until an operator resumes it, so it gets the old version after all, if that has worked.
	r := s.view.Rollout(s.svc.RolloutId)
	isHaltedAfterWake := s.svc.Spec.Autoscale != nil && state.Halted(r)
	if isHaltedAfterWake && r.From != nil && r.FromVersion == s.svc.StableVersion {
		return s.setVersion(slot, r.FromVersion)
	}
	return slot
}

func (s *service) setVersion(slot *api.Slot, version string) *api.Slot {
	slot = proto.CloneOf(slot)
	slot.Version = version
	s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
	return slot
}

// isWokenBy reports whether a rollout has just started on a service without slots, and replaces its one slot next.
func (s *service) isWokenBy(r *api.Rollout) bool {
	// The journal only has the op "begin", which stays open until the service has its slots.
	hasJustBegun := r.Outcome == "" && len(r.Journal) == 1 && r.Journal[0].EndedAt == nil
	if !hasJustBegun || !s.isWaking() {
		return false
	}
	// A strategy of its own, a job or a snapshot would come before the replacement. That may take long or need a task
	// that serves, so the slot then starts with the old version.
	return spec.HasDefaultStrategy(r.Policy) && len(r.Policy.GetBefore()) == 0 && len(r.Policy.GetSnapshot()) == 0
}
