package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// waitFor returns why t can't be placed yet, or nil if it can. If there are several reasons, operators see the
// first. If that one has a deadline, waitFor also has the service planned again then.
func (s *service) waitFor(slot *api.Slot, t *api.Task) *api.Wait {
	if wait := s.backoffWait(slot, t); wait != nil {
		return wait
	}
	// An operation on the slot's volumes, such as a move, may need the data to itself.
	if row := s.view.LastOperationRow(slot.Id); row.GetOperation().Halts() {
		s.watchDeadline(row)
		return s.commitWait(row)
	}
	// A release may have to snapshot or restore volumes before the task starts. Placing a held task only prepares it,
	// so that one goes ahead, and waits in startWait instead.
	if wait := s.volumeSnapshotWait(t); wait != nil && !t.Hold {
		return wait
	}
	if wait := s.commonStopWait(t); wait != nil && !t.Hold {
		return wait
	}
	if wait := s.pauseWait(); wait != nil && !t.Hold {
		return wait
	}
	start := laterStart
	if t.Attempt == 1 {
		start = firstStart
	}
	// A new service or a job's run waits until its step of the release begins. A slot's later tasks don't.
	if why := s.whyNotItsTurn(); why != nil && start == firstStart {
		return s.newWait(why)
	}
	for _, d := range s.svc.Spec.DependsOn {
		if why := s.whyUnmet(d, start); why != nil {
			return s.dependencyWait(t, d, why)
		}
	}
	if wait := s.passwordWait(t); wait != nil {
		return wait
	}
	// With `near`, the task can only be placed once the slot that it follows has a node.
	if why := s.whyNoAnchor(slot); why != nil {
		return s.newWait(why)
	}
	return nil
}

// backoffWait returns the wait of a task until its restart is due, or nil.
func (s *service) backoffWait(slot *api.Slot, t *api.Task) *api.Wait {
	if t.NotBefore == nil || !s.now.Before(t.NotBefore.AsTime()) {
		return nil
	}
	s.wakeAt(t.NotBefore.AsTime())
	wait := s.newWait(s.whyRestarting(slot, t))
	wait.Deadline = t.NotBefore
	if t.FailingSince != nil {
		wait.Since = t.FailingSince // a crash loop shows as one wait, although each restart is a new task
	}
	return wait
}

// dependencyWait returns the wait of a task for a dependency that isn't met. After the dependency's timeout, the task
// goes on waiting, but is reported as overdue.
func (s *service) dependencyWait(t *api.Task, d *api.Dependency, why *api.Phrase) *api.Wait {
	wait := s.newWait(phrase.AwaitsDependency(d.Service, d.Condition, why))
	timeout := d.Timeout.AsDuration()
	if timeout <= 0 {
		return wait
	}
	wait.Deadline = stamp(s.dependencyWaitStart(t).Add(timeout))
	if deadline := wait.Deadline.AsTime(); s.now.Before(deadline) {
		s.wakeAt(deadline)
	} else {
		wait.ReasonPhrase = phrase.Overdue(timeout, wait.ReasonPhrase)
	}
	return wait
}

// dependencyWaitStart returns when a task began to wait for its dependencies. Its backoff doesn't count.
func (s *service) dependencyWaitStart(t *api.Task) time.Time {
	from := s.now
	if t.CreatedAt != nil { // nil if this plan creates the task
		from = t.CreatedAt.AsTime()
	}
	if notBefore := t.NotBefore; notBefore != nil && notBefore.AsTime().After(from) {
		from = notBefore.AsTime()
	}
	return from
}
