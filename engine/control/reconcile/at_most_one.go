package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A node that is down may only be cut off, and its tasks may still run. For a service or job that must not run twice
// (spec.AtMostOne), only two things prove that a task has ended: its agent's report, and the removal of its node, for
// which an operator answers. Until then the task is never given up, and no other one starts. A job that doesn't set
// at_most_one also relies on its timeout, which agents enforce by themselves.

const (
	// deadlineSet is the command set since which tasks have deadlines, and agents enforce them.
	deadlineSet = 12
	// stopMargin allows for a late assignment, a restart of the agent and a slow runtime.
	stopMargin = 20 * time.Second
)

// mayRun reports whether a task runs, or may start without another word from the engine.
func mayRun(t *api.Task) bool { return state.Live(t) && t.NodeId != "" && !t.Hold }

// isIrreplaceable reports whether a task has to end before another one may start in its place.
func (s *service) isIrreplaceable(t *api.Task) bool {
	if !spec.AtMostOne(s.svc.Spec) || !mayRun(t) || s.node(t.NodeId) == nil {
		return false
	}
	end, ok := s.stoppedBy(t)
	if ok && s.now.Before(end) {
		s.wakeAt(end)
		return true
	}
	return !ok
}

// stoppedBy returns by when the agent of a node that is down has stopped a task for its timeout. ok is false if the
// engine can't rely on that, as when the agent has reported that its runtime doesn't answer.
func (s *service) stoppedBy(t *api.Task) (end time.Time, ok bool) {
	n := s.node(t.NodeId)
	if t.Deadline == nil || s.svc.Spec.AtMostOne || n.Status != api.NodeDown || state.AgentSet(n) < deadlineSet ||
		t.Status.GetUnobservedSince() != nil {
		return end, false
	}
	if end = t.Deadline.AsTime(); end.Before(n.StatusSince.AsTime()) {
		end = n.StatusSince.AsTime() // it may only just have begun to stop
	}
	task := s.view.Version(s.svc.Id, t.Version).GetTask()
	for _, sidecar := range task.GetSidecars() {
		end = end.Add(sidecar.Task.GetStopGrace().AsDuration())
	}
	return end.Add(task.GetStopGrace().AsDuration() + stopMargin), true
}

// awaitsTimeout reports whether a lost node is about to stop the task of an earlier run. A scheduled run is late until
// then, or it would spend its own timeout waiting, and be stopped halfway.
func (s *service) awaitsTimeout() bool {
	return slices.ContainsFunc(s.Tasks, func(t *api.Task) bool {
		if !s.isIrreplaceable(t) {
			return false
		}
		_, ok := s.stoppedBy(t)
		return ok
	})
}

// awaitsEnd returns the wait for the end of an irreplaceable task.
func (s *service) awaitsEnd(t *api.Task) *api.Wait {
	if n := s.node(t.NodeId); s.away(t) && s.isUnobserved(t) {
		why := phrase.UnobservedSingle(n.Name, t.Id, t.Status.Message)
		return &api.Wait{ReasonPhrase: why, Since: t.Status.UnobservedSince}
	} else if end, ok := s.stoppedBy(t); ok && s.away(t) {
		return &api.Wait{ReasonPhrase: phrase.AwaitsTimeout(n.Name, t.Id), Since: n.StatusSince, Deadline: stamp(end)}
	} else if s.away(t) {
		return &api.Wait{ReasonPhrase: phrase.AwaitsReturn(n.Name, t.Id), Since: n.StatusSince}
	}
	return &api.Wait{ReasonPhrase: phrase.AwaitsEnd(t.Id), Since: stamp(s.now)}
}

// awaitReturn sets the wait of an irreplaceable task on a node that is down, unless awaitNode names its volume.
func (s *service) awaitReturn(t *api.Task) {
	if s.svc.Spec.Mode == api.ModeJob || !state.Wanted(t) || s.heldBy(s.slot[t.SlotId], t) == nil {
		s.explainOnce(t, s.awaitsEnd(t))
	}
}

// rival returns an irreplaceable task or a twin that keeps t from starting, or nil. It may be in another slot, as after
// a change of the count. Only the completions of one run of a job may run side by side.
func (s *service) rival(t *api.Task) *api.Task {
	if !spec.AtMostOne(s.svc.Spec) {
		return s.rivalTwin(t)
	}
	if s.rivals == nil {
		s.rivals = []*api.Task{}
		for _, o := range s.view.TasksOf(s.svc.Id) { // with those of quiet slots
			// A run's own attempts are kept apart by watch.
			if s.isIrreplaceable(o) && (s.svc.Spec.Mode != api.ModeJob || o.Run != t.Run) {
				s.rivals = append(s.rivals, o)
			}
		}
	}
	for _, o := range s.rivals {
		if o.Id != t.Id {
			return o
		}
	}
	return nil
}

// withCause adds to the reason why a run ends that a task of the job may still run on a node that is down.
func (s *service) withCause(why *api.Phrase) *api.Phrase {
	for _, t := range s.Tasks {
		if s.isIrreplaceable(t) && s.away(t) {
			return phrase.Because(why, s.whyUnknown(t))
		}
	}
	return why
}
