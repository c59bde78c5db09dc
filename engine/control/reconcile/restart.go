package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A task is never restarted itself: its slot gets a new task, which carries the count of consecutive failures. By
// default, a task that keeps crashing is followed after 1 s, 2 s, 4 s and so on, up to a minute. A task that has been
// ready for stableAfter resets the count.

// stableAfter is how long a task must have been ready for its end to count as a first failure, after
// which its replacement starts at once.
const stableAfter = 10 * time.Second

const (
	defaultDelay    = time.Second
	defaultMaxDelay = time.Minute
)

// taskAfter returns the task that follows prev with the same version, or nil if the restart policy allows none. It has
// the count of consecutive failures, and the time before which it may not start.
func (s *service) taskAfter(prev *api.Task, slot *api.Slot) *api.Task {
	next := s.newTask(slot)
	if prev.Retried {
		return next // a release has given the slot a fresh start
	}
	if s.hasFailedOnDiscardedData(prev) {
		return next
	}
	stable := wasStable(prev, s.now)
	if !stable { // the series of failures, if there is one, isn't over
		next.Failures = prev.Failures
		next.FailingSince = prev.FailingSince
	}
	if !endedByItself(prev) {
		return next // a task that was stopped, or still runs and has to move, hasn't failed
	}
	if !s.restartsAfter(prev) {
		return nil
	}
	if stable {
		return next // the first failure after a time of health needs no backoff, and never gives the slot up
	}

	next.Failures++
	if next.FailingSince == nil {
		next.FailingSince = prev.Status.StateSince
	}
	// A job has its own limit, which planCompletions enforces.
	if !s.isJob() && GaveUp(s.svc.Spec.Restart, s.tasks[prev.SlotId], next.Failures) {
		return nil
	}
	ended := prev.Status.StateSince.AsTime()
	if ended.After(s.now) { // its node's clock is ahead
		ended = s.now
	}
	next.NotBefore = stamp(ended.Add(Backoff(s.svc.Spec.Restart, next.Failures)))
	return next
}

// SkipsBackoff reports whether t has escaped the restart policy. That happens if t was created while its predecessor
// still ran, as for a drain, and the predecessor has then failed before it was stable. Placement then doesn't let t use
// the node that its service has kept from its sleep (control/sleep.go), where it would restart without a pause.
func SkipsBackoff(v state.View, t *api.Task, now time.Time) bool {
	prev := v.Task(state.TaskID(t.SlotId, t.Attempt-1))
	isRestart := prev != nil && prev.Version == t.Version && prev.RolloutId == t.RolloutId
	if !isRestart || t.NotBefore != nil { // with NotBefore, it has got its backoff
		return false
	}
	return countsAsFailure(prev) && !wasStable(prev, now)
}

// countsAsFailure reports whether the end of a task counts for the restart policy.
func countsAsFailure(t *api.Task) bool { return endedByItself(t) && !t.Retried }

// wasStable reports whether t was ready for stableAfter before it ended.
func wasStable(t *api.Task, now time.Time) bool {
	since := t.Status.GetReadySince()
	if since == nil {
		return false
	}
	end := now
	if !state.Live(t) {
		end = t.Status.StateSince.AsTime()
	}
	return end.Sub(since.AsTime()) >= stableAfter
}

// restartsAfter reports whether the condition of the restart policy covers the way in which a task has ended.
func (s *service) restartsAfter(t *api.Task) bool {
	condition := s.svc.Spec.Restart.GetCondition()
	if s.isJob() || condition == api.RestartOnFailure {
		return t.Status.State != api.TaskState_TASK_STATE_COMPLETE
	}
	return condition != api.RestartNone
}

// mayComplete reports whether a service's tasks aren't restarted after exit code 0.
func mayComplete(svc *api.Service) bool {
	c := svc.Spec.Restart.GetCondition()
	return c == api.RestartOnFailure || c == api.RestartNone
}

// hasCompleted reports whether t, the newest task of a slot, has the slot's version and has exited with code 0.
func hasCompleted(slot *api.Slot, t *api.Task) bool {
	return t.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE && matchesSlot(t, slot)
}

// Backoff returns the pause before a restart after a number of consecutive failures.
func Backoff(p *api.RestartPolicy, failures uint32) time.Duration {
	delay := defaultDelay
	if p.GetDelay() != nil {
		delay = p.Delay.AsDuration()
	}
	limit := defaultMaxDelay
	if p.GetMaxDelay() != nil {
		limit = p.MaxDelay.AsDuration()
	}
	for i := uint32(1); i < failures && delay < limit; i++ {
		delay *= 2
	}
	return min(delay, max(limit, 0))
}

// GaveUp reports whether a restart policy allows a slot with these tasks no further attempt. Without a window, that is
// when failures, the number of consecutive ones, exceeds max_attempts. With a window, it is when more than max_attempts
// tasks have failed within that time before the end of the newest one. Those needn't be consecutive, and tasks that
// were stable count too. historyLimit keeps enough ended tasks for this count.
func GaveUp(p *api.RestartPolicy, tasks []*api.Task, failures uint32) bool {
	limit := int(p.GetMaxAttempts())
	if limit == 0 {
		return false
	}
	window := p.GetWindow().AsDuration()
	if window == 0 {
		return int(failures) > limit
	}
	newest := state.Latest(tasks)
	end := newest.GetStatus().GetStateSince().AsTime()
	within := 0
	for _, t := range tasks {
		if countsAsFailure(t) && t.Version == newest.Version && end.Sub(t.Status.StateSince.AsTime()) < window {
			within++
		}
	}
	return within > limit
}

// endedByItself reports whether a task ended without being stopped, and not because of its host. A task that orch has
// stopped ends as STOPPED.
func endedByItself(t *api.Task) bool {
	st := t.Status.GetState()
	ended := st == api.TaskState_TASK_STATE_FAILED || st == api.TaskState_TASK_STATE_COMPLETE
	return ended && t.Status.GetHostFaultSince() == nil
}

// whyRestarting returns why the attempt before t failed, and how many did in a row.
func (s *service) whyRestarting(slot *api.Slot, t *api.Task) *api.Phrase {
	restarts := phrase.RestartsSoon
	if t.Failures > 1 {
		restarts = phrase.RestartsAfter(t.Failures)
	}
	for _, prev := range slices.Backward(s.tasks[slot.Id]) {
		if prev.Id != t.Id && endedByItself(prev) && prev.Status.Message != "" {
			return afterFailure(prev, restarts)
		}
	}
	return restarts
}

// afterFailure returns what follows from the failure of t, between its agent's message and a pointer to its logs.
func afterFailure(t *api.Task, follows *api.Phrase) *api.Phrase {
	if message := t.Status.GetMessage(); message != "" {
		follows = phrase.AfterFailure(message, follows)
	}
	if t.Status.GetMoreOutput() {
		follows = phrase.MoreInLogs(t.Id, follows)
	}
	return follows
}
