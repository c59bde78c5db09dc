package reconcile

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// The bounds of availability: whether a strategy, a drain or a change of count
// asks for it, a serving task is stopped only while min_available other slots
// serve, and no more than max_surge tasks run beside the slots. This is the only
// place that enforces both, so no script can break them.

// budget is what the bounds still allow in one plan, which counts it down as it stops and starts tasks. For example,
// web has 4 replicas, min_available 3 and max_surge 1. While all of them serve, stops and extraTasks start at 1.
type budget struct {
	replicas     int    // the number of regular slots, loaded or skipped
	stops        int    // how many more serving tasks may be stopped; negative if too few serve
	extraTasks   int    // how many more tasks may be started beside others
	stoppingNode string // id of the first node on which the plan lets a drain with --stop end a task
}

// newBudget returns the budget at the start of a plan. regular has the loaded slots that the service wants.
func (s *service) newBudget(regular []*api.Slot) budget {
	unavailable := s.skipped.unready + s.skipped.enteringRotation // regular slots that should serve, but don't
	substitutes := 0                                              // other slots that serve, and so make up for those
	extraTasks := 0                                               // tasks beyond one for each regular slot

	// This is `orch rollback --now`. It is looked up once for all calls of isExcused.
	isRushingBack := state.IsRushingBack(s.view.Rollout(s.svc.RolloutId))
	isRegular := make(map[string]bool, len(regular))
	for _, slot := range regular {
		isRegular[slot.Id] = true
		tasks := s.countTasks(slot.Id)
		extraTasks += max(tasks.live-1, 0)
		if !s.isExcused(slot, isRushingBack) && s.isUnavailable(slot, tasks) {
			unavailable++
		}
	}
	// The other slots belong to a surge, are twins, or are leaving. All of their tasks are extra.
	for _, id := range s.slotIDs {
		if isRegular[id] {
			continue
		}
		tasks := s.countTasks(id)
		extraTasks += tasks.live
		// An adopted twin that is done stops in this plan whatever the bounds say, so it makes up for nothing.
		if tasks.inRotation && !s.isDoneStandingIn(s.slot[id]) {
			substitutes++
		}
	}

	replicas := len(regular) + s.skipped.count
	available := replicas - unavailable + substitutes
	return budget{
		replicas:   replicas,
		stops:      available - s.view.MinAvailable(s.svc, replicas),
		extraTasks: min(s.maxSurge(replicas), rollout.MaxExtraTasks(s.view.Rollout(s.svc.RolloutId))) - extraTasks,
	}
}

// hasMinAvailable reports whether the service sets min_available. By default, one batch of slots may be down, which is
// as many as the update policy's parallelism.
func (s *service) hasMinAvailable() bool { return s.svc.Spec.GetUpdate().GetMinAvailable() != "" }

// isExcused reports whether a slot may be down in addition to the one batch that the default of min_available allows.
func (s *service) isExcused(slot *api.Slot, isRushingBack bool) bool {
	if s.hasMinAvailable() {
		return false
	}
	// Autoscale wants more tasks than the cluster has room for. That must not block the release that fixes the load.
	if s.view.IsExcess(s.svc, s.tasks[slot.Id]) {
		return true
	}
	// One absent node would keep a global service from stopping a task on any other. But tasks with roles depend on
	// each other, and may need a quorum.
	if s.isGlobal() && len(s.svc.Roles) == 0 && presence.OfSlot(s.view, s.svc, slot) != nil {
		return true
	}
	// A rollback of all slots at once doesn't wait for a node that is down.
	isUnreachable := func(t *api.Task) bool { return state.Live(t) && s.isUnreachable(t) }
	return isRushingBack && slices.ContainsFunc(s.tasks[slot.Id], isUnreachable)
}

// isUnavailable reports whether a regular slot should serve, but doesn't or is about to stop.
func (s *service) isUnavailable(slot *api.Slot, tasks taskCount) bool {
	if tasks.inRotation {
		// An operation on its volumes is about to stop it.
		return s.view.LastOperationRow(slot.Id).GetOperation().Halts()
	}
	if tasks.live > 0 {
		return true
	}
	// A slot isn't meant to have a task before its rollout gives it a version, or after it has run to its end.
	return slot.Version != "" && !s.isCompleted(slot)
}

// isCompleted reports whether a slot's newest task has completed, and is not to be restarted.
func (s *service) isCompleted(slot *api.Slot) bool {
	return mayComplete(s.svc) &&
		state.Latest(s.tasks[slot.Id]).GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE
}

// taskCount is what the tasks of one slot mean for the bounds.
type taskCount struct {
	live       int  // without those that stand by for an operation on volumes, are unreachable, linger or are spare
	inRotation bool // one of them gets new connections from every node
}

func (s *service) countTasks(slot string) taskCount {
	var count taskCount
	for _, t := range s.tasks[slot] {
		if !state.Live(t) {
			continue
		}
		yieldsRoom := state.IsLingering(t) || s.isSpare[t.Id]
		if yieldsRoom || s.isUncommittedStandby(t) || s.isUnreachable(t) {
			continue
		}
		count.live++
		count.inRotation = count.inRotation || s.inRotation(t)
	}
	return count
}

// isServing reports whether the plan can rely on a task to serve. From the first moment in which the task's node is
// down, it no longer allows another task to stop. That is like state.ServingOnUpNode, except that the mark
// Task.unreachable doesn't decide, because this very plan sets and clears it. A marked task serves again as soon as its
// node has reported it.
func (s *service) isServing(t *api.Task) bool {
	return state.Serving(t) && s.node(t.NodeId).GetStatus() != api.NodeDown && !s.isReturning(t)
}

// inRotation reports whether a task has taken over: it serves, and every node sends it new
// connections.
func (s *service) inRotation(t *api.Task) bool { return s.isServing(t) && s.isAppliedEverywhere(t) }

// maxSurge returns how many tasks may run beside n slots: max_surge, or else n. `orch rollback --now` lifts the limit.
func (s *service) maxSurge(n int) int {
	text := s.svc.Spec.GetUpdate().GetMaxSurge()
	switch {
	case state.IsRushingBack(s.view.Rollout(s.svc.RolloutId)):
		return math.MaxInt32
	case text == "":
		return n
	}
	// A value that is neither a number nor a percentage allows no extra task.
	limit, err := spec.Amount(text, n)
	if err != nil {
		return 0
	}
	return max(limit, 0)
}

// stopWithinBounds stops a task if the service can spare it now, and otherwise sets its wait.
func (s *service) stopWithinBounds(t *api.Task, why *api.Phrase) {
	if !state.Wanted(t) {
		return
	}
	if s.canSpare(t) {
		s.stopRegardless(t, why)
		return
	}
	reason := phrase.StopsLater
	if s.hasMinAvailable() {
		reason = phrase.MinAvailable(s.svc.Spec.Update.MinAvailable, reason)
	}
	s.setWaitOnce(t, s.newWait(reason))
}

// canSpare reports whether min_available allows a task to stop now.
func (s *service) canSpare(t *api.Task) bool {
	if !s.isServing(t) || s.budget.stops > 0 {
		return true
	}
	// Its twin serves in its place, which is enough for the default.
	return !s.hasMinAvailable() && s.standsIn(s.twinOf(t.SlotId))
}

// stopRegardless stops a task whatever min_available says. If it serves, one task fewer can be spared afterwards. That
// errs on the safe side for a task that isn't in rotation yet, which newBudget didn't count as available.
func (s *service) stopRegardless(t *api.Task, why *api.Phrase) {
	if !state.Wanted(t) {
		return
	}
	if s.isServing(t) {
		s.budget.stops--
	}
	s.stop(t, why)
}

// explainMaxSurge sets the wait of a task whose successor would exceed max_surge.
func (s *service) explainMaxSurge(t *api.Task) {
	limit := cmp.Or(s.svc.Spec.GetUpdate().GetMaxSurge(), "100%")
	if room := rollout.MaxExtraTasks(s.view.Rollout(s.svc.RolloutId)); room < s.maxSurge(s.budget.replicas) {
		limit = strconv.Itoa(room)
	}
	s.setWaitOnce(t, s.newWait(phrase.MaxSurge(limit)))
}
