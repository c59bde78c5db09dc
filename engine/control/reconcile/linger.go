package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

const (
	// maxLinger is how long a task that was only scaled away or moved may take to finish its requests.
	maxLinger = time.Hour
	// maxLingerAfterUpdate is shorter, because the task still runs the old code for its WebSockets and its timers.
	maxLingerAfterUpdate = 5 * time.Minute
	// updateDrain is how long a deployment waits for the requests of such a task before it leaves it to linger.
	updateDrain = time.Second
	// lingeringSet is the command set since which all engines know lingering tasks.
	lingeringSet = 12
)

// linger extends the drain of a task that still has requests and is in nobody's way. For example, web is scaled from 3
// to 2 while web.3 serves a long download. linger reports whether it has extended the drain
// [scale_down_finishes_requests].
func (s *service) linger(t *api.Task) bool {
	end := t.StopSince.AsTime().Add(maxLinger)
	awaited := s.followed.InFlight[t.Id]
	if t.Version != s.svc.Version {
		end = t.StopSince.AsTime().Add(maxLingerAfterUpdate)
		awaited = s.followed.Requests[t.Id] // an open connection would go on taking new requests to the old version
	}
	isBusy := awaited > 0 || !s.isAppliedEverywhere(t) // a new leader has no reports yet
	if !isBusy || !s.now.Before(end) {
		return false
	}
	why := s.whyLingers(t)
	if why == nil || s.isAwaited(t) {
		return false
	}
	// This wait is what marks the task as lingering.
	if !state.IsLingering(t) {
		wait := &api.Wait{ReasonPhrase: why, Since: t.StopSince, Deadline: stamp(end)}
		s.change(&api.TaskChange{Id: t.Id, Wait: wait})
	}
	s.AwaitsNodes = true // plan again when the nodes report what is still in flight
	s.wakeAt(end)
	return true
}

// whyLingers returns the wait of a task that stops because the count has fallen, for a better balance or for an
// update, if its service sets no drain. Otherwise it returns nil.
func (s *service) whyLingers(t *api.Task) *api.Phrase {
	// Specs store the default drain, so FixedDrain tells whether somebody has written that same value.
	hasDefaultDrain := s.svc.Spec.Task.GetDrain().AsDuration() == spec.DefaultDrain && !s.svc.Spec.FixedDrain
	if s.svc.Spec.Mode != api.ModeReplicated || !hasDefaultDrain {
		return nil
	}
	if t.Version != s.svc.Version {
		if s.mayOutlastUpdate(t) {
			return phrase.LingersAfterUpdate
		}
		return nil
	}
	if state.IsScaledAway(t) && s.view.Cluster().GetVersion() >= lingeringSet {
		return phrase.Lingers
	}
	hasMoved := state.ShouldMove(t) && t.StopReasonPhrase.GetCode() == phrase.ReplacedBy("").Code
	if hasMoved && s.view.Stack(s.svc.Stack).GetSelfHealing() {
		return phrase.LingersAfterMove
	}
	return nil
}

// isLeftToFinish reports whether a deployment ends without waiting for the drain period of a task that it has replaced.
// It waits while the task has connections on which new requests could arrive.
func (s *service) isLeftToFinish(t *api.Task) bool {
	hasOnlyRequests := s.followed.InFlight[t.Id] == s.followed.Requests[t.Id]
	return hasOnlyRequests && s.mayOutlastUpdate(t) && s.hasPassed(t.StopSince.AsTime().Add(updateDrain))
}

// mayOutlastUpdate reports whether a task of an earlier version may go on beside the new one.
func (s *service) mayOutlastUpdate(t *api.Task) bool {
	r := s.view.Rollout(s.svc.RolloutId)
	if t.Version != r.GetFromVersion() || (r.Outcome != api.OutcomeSucceeded && !s.hasRoomToLinger(r)) {
		return false
	}
	if rollout.IsRevert(r) || hasRunJobAfterUpdate(r) {
		return false // the old version is bad, or a job may have removed what it needs
	}
	hasRequests := len(api.ServedPorts(r.From.Ports, r.From.Routes)) > 0
	return hasRequests && !s.view.HoldsData(t) && s.view.Stack(s.svc.Stack).GetSelfHealing()
}

// hasRoomToLinger reports whether the default strategy is under way, and has found room for each task twice.
func (s *service) hasRoomToLinger(r *api.Rollout) bool {
	if r.Outcome != "" || r.Phase != api.PhaseForward || r.Policy.GetStrategy() != spec.Automatic {
		return false
	}
	isUnbounded := r.Policy.Order != api.OrderStopFirst && r.Policy.MaxSurge == "" && len(r.Policy.After) == 0
	return isUnbounded && rollout.Room(r) >= int(state.Replicas(s.svc))
}

// isAwaited reports whether anything needs a stopping task to end. Only the scheduler knows who needs its room.
func (s *service) isAwaited(t *api.Task) bool {
	if state.IsTurnedOff(s.view, s.svc) {
		return true
	}
	if !s.view.Settled(s.svc) && !s.mayOutlastUpdate(t) {
		return true // the rollout may need its room
	}
	if n := s.node(t.NodeId); n == nil || n.Availability == api.NodeDrain || s.isUnreachable(t) {
		return true // its node is gone, or has to become empty
	}
	if slot := s.slot[t.SlotId]; !state.SlotRoleOf(slot).IsRemoved() && s.forbidsOverlap(slot) {
		return true // the count has risen again, and the slot's next task can't start beside it
	}
	return s.svc.Spec.AtMostOne || s.hasData() // operators scale these down in order to have no writer
}
