package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// A rollout of a global service leaves absent nodes with a slot of the new version and a task of the old one. When they
// return, they catch up in batches, by the service's update policy. No rollout is needed for that, so it also happens
// while a later one waits for an operator. A batch that doesn't become healthy holds up the next.

// whyUpdateWaits returns why the outdated task of a global service gets no successor yet, or nil.
func (s *service) whyUpdateWaits(slot *api.Slot, old *api.Task) *api.Phrase {
	if !s.isGlobal() || matchesSlot(old, slot) {
		return nil
	}
	if absence := presence.OfSlot(s.view, s.svc, slot); absence != nil {
		return absence.Why
	}
	isPacedByRollout := !s.view.Settled(s.svc) && rollout.HasSetVersionOf(s.view.Rollout(s.svc.RolloutId), slot)
	if isPacedByRollout || !s.isServing(old) { // batches only protect tasks that serve
		return nil
	}
	if attemptAtVersion(slot, s.tasks[slot.Id]) != nil {
		return nil // it has had its turn, and tries again
	}
	size, _ := spec.BatchSize(s.svc.Spec.Update.GetParallelism(), s.budget.replicas) // it was validated
	if s.countUnproven(slot.Version) >= max(size, 1) {
		return phrase.StopsLater
	}
	return nil
}

// countUnproven returns how many slots on present nodes have begun to run a version, including in this plan, and have
// yet to stay healthy with it.
func (s *service) countUnproven(version string) int {
	unproven := map[string]bool{}
	for _, slot := range s.unproven.get(s.findUnproven) {
		if slot.Version == version {
			unproven[slot.Id] = true
		}
	}
	for _, t := range s.Changes.Create {
		if t.Version == version {
			unproven[t.SlotId] = true
		}
	}
	return len(unproven)
}

// attemptAtVersion returns the newest task of a slot's version, or nil if there is none or the engine has given it up,
// as when its node went down during the update.
func attemptAtVersion(slot *api.Slot, tasks []*api.Task) *api.Task {
	for _, t := range slices.Backward(tasks) {
		if !matchesSlot(t, slot) {
			if state.Wanted(t) {
				return nil // earlier tasks are from before this one's version
			}
			continue
		}
		if t.Desired == api.TaskDesired_TASK_DESIRED_STOP {
			return nil
		}
		return t
	}
	return nil
}

// findUnproven reads all slots, since the plan skips those whose tasks are merely new.
func (s *service) findUnproven() (slots []*api.Slot) {
	policy := s.svc.Spec.Update
	proofTime := policy.GetMonitor().AsDuration() + policy.GetDelay().AsDuration()
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		t := attemptAtVersion(slot, tasks)
		if t == nil || !state.IsRegular(slot) || presence.OfSlot(s.view, s.svc, slot) != nil {
			continue
		}
		if mayComplete(s.svc) && hasCompleted(slot, t) {
			continue
		}
		if !s.isServing(t) {
			slots = append(slots, slot)
		} else if provenAt := state.ReadySince(t, s.now).Add(proofTime); s.now.Before(provenAt) {
			s.wakeAt(provenAt)
			slots = append(slots, slot)
		}
	}
	return slots
}
