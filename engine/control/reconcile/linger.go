package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

const (
	// maxLinger is how long a task that was only scaled away may take to finish its requests.
	maxLinger = time.Hour
	// lingeringSet is the command set since which all engines know lingering tasks.
	lingeringSet = 12
)

// linger extends the drain of a task whose drain period is over, if it still has requests and is in nobody's way. For
// example, web is scaled from 3 to 2 while web.3 serves a long download. linger reports whether it has extended the
// drain [scale_down_finishes_requests].
func (s *service) linger(t *api.Task) bool {
	end := t.StopSince.AsTime().Add(maxLinger)
	isBusy := s.followed.InFlight[t.Id] > 0 || !s.isAppliedEverywhere(t) // a new leader has no reports yet
	if !isBusy || !s.now.Before(end) {
		return false
	}
	if !s.mayLinger(t) || s.isAwaited(t) {
		return false
	}
	// This wait is what marks the task as lingering.
	if !state.IsLingering(t) {
		wait := &api.Wait{ReasonPhrase: phrase.Lingers, Since: t.StopSince, Deadline: stamp(end)}
		s.change(&api.TaskChange{Id: t.Id, Wait: wait})
	}
	s.AwaitsNodes = true // plan again when the nodes report what is still in flight
	s.wakeAt(end)
	return true
}

// mayLinger reports whether a task stops only because the count has fallen, and its service sets no drain.
func (s *service) mayLinger(t *api.Task) bool {
	isOnlyScaledAway := s.svc.Spec.Mode == api.ModeReplicated && state.IsScaledAway(t) && t.Version == s.svc.Version
	// Specs store the default drain, so FixedDrain tells whether somebody has written that same value.
	hasDefaultDrain := s.svc.Spec.Task.GetDrain().AsDuration() == spec.DefaultDrain && !s.svc.Spec.FixedDrain
	return isOnlyScaledAway && hasDefaultDrain && s.view.Cluster().GetVersion() >= lingeringSet
}

// isAwaited reports whether anything needs a stopping task to end. Only the scheduler knows who needs its room.
func (s *service) isAwaited(t *api.Task) bool {
	if state.IsTurnedOff(s.view, s.svc) || !s.view.Settled(s.svc) {
		return true // an operator has turned the service off, or a rollout is unfinished
	}
	if n := s.node(t.NodeId); n == nil || n.Availability == api.NodeDrain || s.isUnreachable(t) {
		return true // its node is gone, or has to become empty
	}
	if slot := s.slot[t.SlotId]; !state.SlotRoleOf(slot).IsRemoved() && s.forbidsOverlap(slot) {
		return true // the count has risen again, and the slot's next task can't start beside it
	}
	return s.svc.Spec.AtMostOne || s.hasData() // operators scale these down in order to have no writer
}
