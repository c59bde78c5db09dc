package reconcile

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The bounds of availability: whether a strategy, a drain or a change of count
// asks for it, a serving task is stopped only while min_available other slots
// serve, and no more than max_surge tasks run beside the slots. This is the only
// place that enforces both, so no script can break them.

// weigh computes how many serving tasks may be stopped now, and how many more
// tasks may be started beside the existing ones.
func (s *service) weigh(slots []*api.Slot) {
	n := len(slots) + s.quiet.all
	out, extra, beside := s.quiet.out, 0, 0
	wanted := map[string]bool{}
	isRushing := state.IsRushingBack(s.view.Rollout(s.svc.RolloutId))
	isAway := func(t *api.Task) bool { return state.Live(t) && s.away(t) }
	for _, slot := range slots {
		wanted[slot.Id] = true
		living, serves := s.count(slot.Id)
		beside += max(living-1, 0)
		serves = serves && !s.view.MovedRow(slot.Id).GetOperation().Halts() // it is about to stop
		if s.svc.Spec.GetUpdate().GetMinAvailable() == "" &&
			(s.view.IsExcess(s.svc, s.tasks[slot.Id]) || isRushing && slices.ContainsFunc(s.tasks[slot.Id], isAway)) {
			continue // it is no part of the one batch that may be down
		}
		if !serves && (living > 0 || slot.Version != "" && !s.completed(slot)) {
			out++
		}
	}
	for _, id := range s.slotIDs {
		if wanted[id] {
			continue
		}
		living, serves := s.count(id)
		beside += living
		if twin := s.slot[id]; serves && (!s.isAdopted(twin) || s.standsIn(twin)) { // otherwise it is about to stop
			extra++
		}
	}
	s.spare = n - s.view.MinAvailable(s.svc, n) - out + extra
	s.surge = s.maxSurge(n) - beside
}

// completed reports whether a slot's newest task has completed, and is not to be restarted.
func (s *service) completed(slot *api.Slot) bool {
	return mayComplete(s.svc) &&
		state.Latest(s.tasks[slot.Id]).GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE
}

// count returns how many live tasks a slot has on reachable nodes, and whether one of them is in
// rotation.
func (s *service) count(slot string) (living int, serves bool) {
	for _, t := range s.tasks[slot] {
		if state.Live(t) && !s.standsBy(t) && !s.away(t) && !state.IsLingering(t) {
			living++
			serves = serves || s.inRotation(t)
		}
	}
	return living, serves
}

// maxSurge returns how many tasks may run beside n slots: max_surge, or else n. Only an operator overrides it.
func (s *service) maxSurge(n int) int {
	text := s.svc.Spec.GetUpdate().GetMaxSurge()
	switch {
	case state.IsRushingBack(s.view.Rollout(s.svc.RolloutId)):
		return math.MaxInt32
	case text == "":
		return n
	}
	most, err := spec.Amount(text, n)
	if err != nil {
		return 0
	}
	return max(most, 0)
}

// release stops a task if the service can spare it now, or if it must stop in any case. A task that
// doesn't serve can always be stopped. So can one whose twin serves in its place, unless min_available is set.
func (s *service) release(t *api.Task, why *api.Phrase, must bool) {
	switch least := s.svc.Spec.GetUpdate().GetMinAvailable(); {
	case !state.Wanted(t):
	case !s.serving(t):
		s.stop(t, why)
	case must || s.spare > 0 || least == "" && s.standsIn(s.slot[state.OtherKey(t.SlotId)]):
		s.spare--
		s.stop(t, why)
	default:
		reason := phrase.StopsLater
		if least != "" {
			reason = phrase.MinAvailable(least, reason)
		}
		s.explainOnce(t, &api.Wait{ReasonPhrase: reason, Since: stamp(s.now)})
	}
}

// awaitSurge sets the wait of a task whose successor would exceed max_surge.
func (s *service) awaitSurge(t *api.Task) {
	most := cmp.Or(s.svc.Spec.GetUpdate().GetMaxSurge(), "100%")
	s.explainOnce(t, &api.Wait{ReasonPhrase: phrase.MaxSurge(most), Since: stamp(s.now)})
}

// surging reports whether a slot belongs to a surge of a rollout that is under way or waits for an
// operator.
func (s *service) surging(slot *api.Slot) bool {
	r := s.view.Rollout(s.svc.RolloutId)
	if slot.Group == "" || slot.Removed || r == nil || r.Phase != api.PhaseForward {
		return false
	}
	if of := s.slotOfTwin(slot); of != nil && of.Removed { // the service was scaled down
		return false
	}
	its := slot.RolloutId == r.Id || strings.HasPrefix(slot.RolloutId, r.Id+"/")
	return its && (r.Outcome == "" || state.Halted(r))
}
