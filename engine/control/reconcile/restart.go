package reconcile

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// healthyFor is how long a task must have been ready for its end to count as a first failure, after
// which its replacement starts at once.
const healthyFor = 10 * time.Second

const (
	defaultDelay    = time.Second
	defaultMaxDelay = time.Minute
)

// mayRetry reports whether a slot gets another task after prev, and sets the time at which next may
// start: exponential backoff between delay and max_delay, doubled with each consecutive failure. A
// task that was stopped, or still runs and has to move, hasn't failed.
func (s *service) mayRetry(prev, next *api.Task) bool {
	if prev.Retried {
		return true
	}
	if !healthyLong(prev, s.now) {
		next.Failures, next.FailingSince = prev.Failures, prev.FailingSince
	}
	if !byItself(prev) {
		return true
	}
	switch c := s.restartCondition(); {
	case c == "none", c == "on-failure" && prev.Status.State == api.TaskState_TASK_STATE_COMPLETE:
		return false
	case healthyLong(prev, s.now):
		return true
	}
	next.Failures, next.FailingSince = next.Failures+1, cmp.Or(next.FailingSince, prev.Status.StateSince)
	if s.svc.Spec.Mode != api.ModeJob && GaveUp(s.svc.Spec.Restart, s.tasks[prev.SlotId], next.Failures) {
		return false
	}
	ended := prev.Status.StateSince.AsTime()
	if ended.After(s.now) { // by its node's clock
		ended = s.now
	}
	next.NotBefore = stamp(ended.Add(Backoff(s.svc.Spec.Restart, next.Failures)))
	return true
}

// SkipsBackoff reports whether t is older than its predecessor's early failure, and so escapes the restart policy.
func SkipsBackoff(v state.View, t *api.Task, now time.Time) bool {
	prev := v.Task(state.TaskID(t.SlotId, t.Attempt-1))
	return prev != nil && prev.Version == t.Version && prev.RolloutId == t.RolloutId && t.NotBefore == nil &&
		byItself(prev) && !prev.Retried && !healthyLong(prev, now)
}

// healthyLong reports whether t was ready for healthyFor before it ended.
func healthyLong(t *api.Task, now time.Time) bool {
	since, end := t.Status.GetReadySince(), now
	if since == nil {
		return false
	}
	if !state.Live(t) {
		end = t.Status.StateSince.AsTime()
	}
	return end.Sub(since.AsTime()) >= healthyFor
}

// restartCondition returns the condition of the restart policy; jobs count their retries
// themselves.
func (s *service) restartCondition() string {
	if s.svc.Spec.Mode == api.ModeJob {
		return "on-failure"
	}
	return s.svc.Spec.Restart.GetCondition()
}

// mayComplete reports whether a service's tasks aren't restarted after exit code 0.
func mayComplete(svc *api.Service) bool {
	c := svc.Spec.Restart.GetCondition()
	return c == api.RestartOnFailure || c == api.RestartNone
}

// hasCompleted reports whether t, the newest task of a slot, has the slot's version and has exited with code 0.
func hasCompleted(slot *api.Slot, t *api.Task) bool {
	return t.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE && belongs(t, slot)
}

// Backoff returns the pause before a restart after a number of consecutive failures.
func Backoff(p *api.RestartPolicy, failures uint32) time.Duration {
	delay, most := defaultDelay, defaultMaxDelay
	if p.GetDelay() != nil {
		delay = p.Delay.AsDuration()
	}
	if p.GetMaxDelay() != nil {
		most = p.MaxDelay.AsDuration()
	}
	for i := uint32(1); i < failures && delay < most; i++ {
		delay *= 2
	}
	return min(delay, max(most, 0))
}

// GaveUp reports whether a restart policy allows no further attempt after the ended tasks of a
// slot, the newest of which was consecutive failure number failures: there were more than
// max_attempts in a row, or within the window before the newest's end.
func GaveUp(p *api.RestartPolicy, tasks []*api.Task, failures uint32) bool {
	most := int(p.GetMaxAttempts())
	if most == 0 {
		return false
	}
	window := p.GetWindow().AsDuration()
	if window == 0 {
		return int(failures) > most
	}
	newest := state.Latest(tasks)
	end := newest.GetStatus().GetStateSince().AsTime()
	within := 0
	for _, t := range tasks {
		if byItself(t) && !t.Retried && t.Version == newest.Version &&
			end.Sub(t.Status.StateSince.AsTime()) < window {
			within++
		}
	}
	return within > most
}

// byItself reports whether a task ended without being stopped, and not because of its host.
func byItself(t *api.Task) bool {
	st := t.Status.GetState()
	ended := st == api.TaskState_TASK_STATE_FAILED || st == api.TaskState_TASK_STATE_COMPLETE
	return ended && t.Status.GetHostFaultSince() == nil
}

// waitFor returns why t can't be placed yet, or nil if it can.
func (s *service) waitFor(slot *api.Slot, t *api.Task) *api.Wait {
	if nb := t.NotBefore; nb != nil && s.now.Before(nb.AsTime()) {
		s.wakeAt(nb.AsTime())
		return &api.Wait{ReasonPhrase: s.failed(slot, t), Since: cmp.Or(t.FailingSince, stamp(s.now)), Deadline: nb}
	}
	if row := s.view.MovedRow(slot.Id); s.halts(row) {
		return s.awaitCommit(row)
	}
	if wait := s.awaitsVolumeSnapshot(t); wait != nil && !t.Hold { // one on hold is prepared meanwhile
		return wait
	}
	if turn := s.awaitsTurn(); turn != nil && t.Attempt == 1 {
		return &api.Wait{ReasonPhrase: turn, Since: stamp(s.now)}
	}
	for _, d := range s.svc.Spec.DependsOn {
		lack := s.lacks(d, t.Attempt == 1)
		if lack == nil {
			continue
		}
		w := &api.Wait{Since: stamp(s.now)}
		if d.Timeout.AsDuration() > 0 {
			w.Deadline = stamp(s.waitsFrom(t).Add(d.Timeout.AsDuration()))
		}
		w.ReasonPhrase = phrase.AwaitsDependency(d.Service, d.Condition, lack)
		if w.Deadline != nil {
			if at := w.Deadline.AsTime(); s.now.Before(at) {
				s.wakeAt(at)
			} else {
				w.ReasonPhrase = phrase.Overdue(d.Timeout.AsDuration(), w.ReasonPhrase)
			}
		}
		return w
	}
	if why := s.awaitsAnchor(slot); why != nil {
		return &api.Wait{ReasonPhrase: why, Since: stamp(s.now)}
	}
	return nil
}

// failed returns why the attempt before t failed, and how many did in a row.
func (s *service) failed(slot *api.Slot, t *api.Task) *api.Phrase {
	restarts := phrase.RestartsSoon
	if t.Failures > 1 {
		restarts = phrase.RestartsAfter(t.Failures)
	}
	for _, prev := range slices.Backward(s.tasks[slot.Id]) {
		if prev.Id != t.Id && byItself(prev) && prev.Status.Message != "" {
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

// waitsFrom returns when a task began to wait for its dependencies.
func (s *service) waitsFrom(t *api.Task) time.Time {
	from := s.now
	if t.CreatedAt != nil {
		from = t.CreatedAt.AsTime()
	}
	if nb := t.NotBefore; nb != nil && nb.AsTime().After(from) {
		from = nb.AsTime()
	}
	return from
}
