package reconcile

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// waitFor returns why t can't be placed yet, or nil if it can. The first reason wins.
func (s *service) waitFor(slot *api.Slot, t *api.Task) *api.Wait {
	if wait := s.backoffWait(slot, t); wait != nil {
		return wait
	}
	// An operation on the slot's volumes, such as a move, may need the data to itself.
	if row := s.view.LastOperationRow(slot.Id); row.GetOperation().Halts() {
		s.watchDeadline(row)
		return s.commitWait(row)
	}
	// A held task is placed and prepared during a snapshot, and waits for it in startWait.
	if wait := s.volumeSnapshotWait(t); wait != nil && !t.Hold {
		return wait
	}
	start := laterStart
	if t.Attempt == 1 {
		start = firstStart
	}
	// Only a slot's first task waits for the service's step of the release.
	if why := s.whyNotItsTurn(); why != nil && start == firstStart {
		return s.newWait(why)
	}
	for _, d := range s.svc.Spec.DependsOn {
		if why := s.whyUnmet(d, start); why != nil {
			return s.dependencyWait(t, d, why)
		}
	}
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
		wait.Since = t.FailingSince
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
	wait.Deadline = stamp(s.waitsFrom(t).Add(timeout))
	if deadline := wait.Deadline.AsTime(); s.now.Before(deadline) {
		s.wakeAt(deadline)
	} else {
		wait.ReasonPhrase = phrase.Overdue(timeout, wait.ReasonPhrase)
	}
	return wait
}

// waitsFrom returns when a task began to wait for its dependencies.
func (s *service) waitsFrom(t *api.Task) time.Time {
	from := s.now
	if t.CreatedAt != nil { // nil if this plan creates the task
		from = t.CreatedAt.AsTime()
	}
	if notBefore := t.NotBefore; notBefore != nil && notBefore.AsTime().After(from) {
		from = notBefore.AsTime()
	}
	return from
}

// newWait returns a wait that starts now, and has no deadline.
func (s *service) newWait(why *api.Phrase) *api.Wait {
	return &api.Wait{ReasonPhrase: why, Since: stamp(s.now)}
}

// setWait sets the wait of a stored task. It keeps the start of the wait before it, and changes nothing if
// the reason and the deadline are the same.
func (s *service) setWait(t *api.Task, wait *api.Wait) {
	if old := t.Wait; old != nil {
		if phrase.Same(phrase.ReasonOf(old), phrase.ReasonOf(wait)) && proto.Equal(old.Deadline, wait.GetDeadline()) {
			return
		}
		wait.Since = old.Since
	}
	s.change(&api.TaskChange{Id: t.Id, Wait: wait})
}

// setWaitOnce sets the wait of a task that has a node, unless this plan has set one already. Each plan has to set such
// a wait again, or clearStaleWaits removes it.
func (s *service) setWaitOnce(t *api.Task, w *api.Wait) {
	if s.hasNewWait[t.Id] {
		return // the first reason in a plan wins: two would replace each other for ever
	}
	s.hasNewWait[t.Id] = true
	s.setWait(t, w)
}

// clearStaleWaits clears the waits of placed tasks that this plan hasn't set again.
func (s *service) clearStaleWaits() {
	for _, t := range s.Tasks {
		waitsOnNode := t.Wait != nil && t.NodeId != "" && state.Wanted(t)
		if waitsOnNode && !s.hasNewWait[t.Id] {
			s.change(&api.TaskChange{Id: t.Id, ClearWait: true})
		}
	}
}
