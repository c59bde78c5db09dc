package reconcile

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A task that was ready and keeps failing its health check probably hangs, so its slot gets a successor. The task only
// stops once that one serves, and stays if it recovers first. A service replaces one task at a time. So an outage that
// all tasks share, such as an undeclared database being down, only starts one that doesn't become ready either.
//
// The transcripts unready_* show the cases.

const (
	// unreadyPatience is how long a task may be unready before it is replaced.
	unreadyPatience = time.Minute
	// successorPatience is how long after its start period a successor may take to become ready.
	successorPatience = 5 * time.Minute
	// healthyAfter is how long a task must have served for earlier replacements not to slow down its own.
	healthyAfter = 10 * time.Minute
)

// replaceUnready replaces the first task that has been unready for too long, unless a replacement is under way.
func (s *service) replaceUnready(slots []*api.Slot) {
	if !slices.ContainsFunc(s.Tasks, state.HasTurnedUnready) || !s.mayReplaceUnready() {
		return
	}
	var unready []*api.Task
	for _, slot := range slots {
		o := s.classify(slot)
		if o.incumbent != nil && state.HasTurnedUnready(o.incumbent) {
			s.giveUpOnSuccessor(o.current)
			return
		}
		if len(o.others)+len(o.needless) > 0 {
			continue // it is still busy with other tasks
		}
		if o.current != nil && state.HasTurnedUnready(o.current) && !s.view.HoldsData(o.current) {
			unready = append(unready, o.current)
		}
	}
	for _, t := range unready {
		if s.isOverdue(t) && s.replace(t) {
			return
		}
	}
}

// mayReplaceUnready reports whether the service leaves it to orch when to replace a task.
func (s *service) mayReplaceUnready() bool {
	if s.svc.Spec.Task.GetLiveness() != nil {
		return false // its playbook says when a task hangs, so the health check is only about traffic
	}
	return s.view.IsSelfHealing(s.svc) && s.svc.Spec.Restart.GetCondition() != api.RestartNone
}

// isOverdue reports whether a task has been unready for too long, not counting outages that may be the cause.
func (s *service) isOverdue(t *api.Task) bool {
	unreadySince := state.UnreadySince(t, s.now)
	if unreadySince == nil || !s.hasCurrentStatus(t) {
		return false
	}
	since := unreadySince.AsTime()
	patience := unreadyPatience
	if since.Sub(t.Status.ReadySince.AsTime()) < healthyAfter {
		patience = s.withBackoff(t, patience)
	}
	// Each successor that has failed or was given up doubles the time until the next one.
	for _, other := range s.tasks[t.SlotId] {
		if ended := other.Status.StateSince.AsTime(); other.Attempt > t.Attempt && ended.After(since) {
			since = ended
			patience = min(2*patience, unreadyPatience<<maxDoublings)
		}
	}
	if !s.hasPassed(since.Add(patience)) {
		return false
	}
	return s.hasPassed(s.troubleEnd.get(s.endOfSharedTrouble).Add(unreadyPatience))
}

// endOfSharedTrouble returns since when nothing suggests that an unready task isn't at fault itself. While another
// service is down, that is now, so the plan is repeated until it is back.
func (s *service) endOfSharedTrouble() time.Time {
	var end time.Time
	for _, other := range s.possibleCauses() {
		end = span.Later(end, rollout.EndOfOutage(s.view, other, s.now))
	}
	if s.hasServingTask() {
		// Under too much load, a successor is ready at first. It has to last before further tasks give way.
		return span.Later(end, rollout.EndOfOutage(s.view, s.svc, s.now))
	}
	for _, other := range s.view.TasksOf(s.svc.Id) {
		if since := state.UnreadySince(other, s.now); since != nil && state.Wanted(other) {
			end = span.Later(end, since.AsTime())
		}
	}
	return end
}

func (s *service) hasServingTask() bool {
	return s.anyServes.get(func() bool { return slices.ContainsFunc(s.view.TasksOf(s.svc.Id), s.isServing) })
}

// hasCurrentStatus reports whether a task's node is up, and its current agent has reported the task.
func (s *service) hasCurrentStatus(t *api.Task) bool {
	return s.node(t.NodeId).GetStatus() == api.NodeUp && s.isReported(t)
}

// hasPassed reports whether a time has come, and otherwise asks for a plan then.
func (s *service) hasPassed(at time.Time) bool {
	if s.now.Before(at) {
		s.wakeAt(at)
		return false
	}
	return true
}

// withBackoff doubles a time for each task before t that was replaced in a row for being unready.
func (s *service) withBackoff(t *api.Task, patience time.Duration) time.Duration {
	for back := uint64(1); back <= maxDoublings; back++ {
		earlier := s.view.Task(state.TaskID(t.SlotId, t.Attempt-back))
		if earlier.GetStopReasonPhrase().GetCode() != phrase.StaysUnready.Code {
			break
		}
		patience *= 2
	}
	return patience
}

// possibleCauses returns the services whose outage would explain why a task is unready. A task that stops first
// has no successor to show that a restart helps. Unless another replica serves, its whole stack may be the cause.
func (s *service) possibleCauses() []*api.Service {
	causes := s.view.AllNeeds(s.svc)
	stopsFirst := s.svc.Spec.AtMostOne || s.svc.Spec.Update.GetOrder() == api.OrderStopFirst
	if !stopsFirst || s.hasServingTask() {
		return causes
	}
	for _, other := range s.view.ServicesOf(s.svc.Stack) {
		if other.Id != s.svc.Id && !other.Removed {
			causes = append(causes, other)
		}
	}
	return causes
}

// replace gives an unready task a successor, or stops it if the two may not run together. It reports whether it has.
func (s *service) replace(t *api.Task) bool {
	slot := s.slot[t.SlotId]
	next := s.nextTask(slot)
	if s.whyNoSuccessor(slot, next) != nil {
		return false
	}
	// If the slot were given up, it would stay empty when the task ends, even long after it has recovered.
	if limit := s.svc.Spec.Restart.GetMaxAttempts(); limit > 0 && int(next.Failures) >= int(limit) {
		return false
	}
	if s.forbidsOverlap(slot) {
		if !s.hasServingTask() && s.awaitsRestartedTask() {
			return false // it has yet to show that a restart helps
		}
		s.stop(t, phrase.StaysUnready)
		return true
	}
	if s.budget.extraTasks <= 0 {
		return false
	}
	s.budget.extraTasks--
	s.addTask(slot, next)
	return true
}

// awaitsRestartedTask reports whether a task of the service is stopping, or has yet to become ready for the first time.
func (s *service) awaitsRestartedTask() bool {
	isUnderway := func(t *api.Task) bool {
		return state.Live(t) && !state.IsLingering(t) && (!state.Wanted(t) || t.Status.GetReadySince() == nil)
	}
	return len(s.Changes.Create) > 0 || slices.ContainsFunc(s.view.TasksOf(s.svc.Id), isUnderway)
}

// giveUpOnSuccessor stops the successor of an unready task, which may be nil, if it doesn't become ready. It may have
// started during an outage that is over, and would keep all other tasks from being replaced.
func (s *service) giveUpOnSuccessor(t *api.Task) {
	if t == nil || state.Ready(t) {
		return
	}
	began := cmp.Or(t.Status.GetStartedAt(), t.CreatedAt).AsTime()
	startPeriod := s.svc.Spec.Task.GetHealth().GetStartPeriod().AsDuration()
	if s.hasPassed(began.Add(startPeriod + s.withBackoff(t, successorPatience))) {
		s.stop(t, phrase.StaysUnready)
	}
}

// whyReplaced returns why a task stops once its successor serves.
func (s *service) whyReplaced(t, successor *api.Task) *api.Phrase {
	isOnlyUnready := state.HasTurnedUnready(t) && t.Version == successor.Version && s.whyMisplaced(t) == nil
	if isOnlyUnready && s.view.IsSelfHealing(s.svc) {
		return phrase.StaysUnready
	}
	return phrase.ReplacedBy(successor.Id)
}
