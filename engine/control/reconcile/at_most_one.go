package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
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

// isIrreplaceable reports whether a task has to end before another one may start in its place. A task that is held or
// has no node can't be running (MayRun), so it never has to.
func (s *service) isIrreplaceable(t *api.Task) bool {
	if !spec.AtMostOne(s.svc.Spec) || !state.MayRun(t) || s.node(t.NodeId) == nil {
		return false
	}
	end, ok := s.enforcedEnd(t)
	if !ok {
		return true // only its agent's report can prove that it has ended
	}
	if s.now.Before(end) {
		s.wakeAt(end)
		return true
	}
	return false
}

// enforcedEnd returns by when the agent of a node that is down has stopped a task for its timeout. ok is false if the
// engine can't rely on that. The task's node must exist, as it does for an irreplaceable task.
func (s *service) enforcedEnd(t *api.Task) (end time.Time, ok bool) {
	n := s.node(t.NodeId)
	// The field AtMostOne is the explicit setting, which never relies on a timeout. The function spec.AtMostOne is also
	// true for a job that has neither retries nor reschedule_after.
	if t.Deadline == nil || s.svc.Spec.AtMostOne || n.Status != api.NodeDown {
		return time.Time{}, false
	}
	// An older agent doesn't know deadlines, and one whose runtime doesn't answer can't stop anything.
	if state.AgentSet(n) < deadlineSet || t.Status.GetUnobservedSince() != nil {
		return time.Time{}, false
	}
	// If the node went down after the deadline, the task may only just have begun to stop.
	end = span.Later(t.Deadline.AsTime(), n.StatusSince.AsTime())
	// The task and each of its sidecars may use up their stop_grace.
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
		_, ok := s.enforcedEnd(t)
		return ok
	})
}

// endWait returns the wait for the end of a rival.
func (s *service) endWait(t *api.Task) *api.Wait {
	if !s.isAway(t) { // away: its node has been down, or unable to observe it, for longer than the service waits
		return s.newWait(phrase.AwaitsEnd(t.Id))
	}
	n := s.node(t.NodeId)
	if s.isUnobserved(t) {
		why := phrase.UnobservedSingle(n.Name, t.Id, t.Status.Message)
		return &api.Wait{ReasonPhrase: why, Since: t.Status.UnobservedSince}
	}
	if end, ok := s.enforcedEnd(t); ok {
		return &api.Wait{ReasonPhrase: phrase.AwaitsTimeout(n.Name, t.Id), Since: n.StatusSince, Deadline: stamp(end)}
	}
	return &api.Wait{ReasonPhrase: phrase.AwaitsReturn(n.Name, t.Id), Since: n.StatusSince}
}

// explainIrreplaceable sets the wait of an irreplaceable task that is away. A service's wanted task that a volume ties
// to its node is left to explainDownNode or explainUnobserved, which name that volume.
func (s *service) explainIrreplaceable(t *api.Task) {
	if s.isJob() || !state.Wanted(t) || s.tyingVolume(s.slot[t.SlotId], t) == nil {
		s.setWaitOnce(t, s.endWait(t))
	}
}

// rival returns a task that has to end before t may start, or nil. It may be in another slot, as after a change of the
// count.
func (s *service) rival(t *api.Task) *api.Task {
	if !spec.AtMostOne(s.svc.Spec) && !s.isJob() {
		return s.rivalTwin(t)
	}
	rivals, known := s.rivalsByRun[t.Run]
	if !known {
		for _, other := range s.view.TasksOf(s.svc.Id) {
			if s.isRivalOfRun(other, t.Run) {
				rivals = append(rivals, other)
			}
		}
		s.rivalsByRun = map[uint64][]*api.Task{t.Run: rivals} // a plan only starts the tasks of one run
	}
	for _, other := range rivals {
		if other.Id != t.Id {
			return other
		}
	}
	return nil
}

// isRivalOfRun reports whether a task keeps the tasks of a run from starting. Only jobs have runs other than 0.
func (s *service) isRivalOfRun(t *api.Task, run uint64) bool {
	isOfSameRun := s.isJob() && t.Run == run // the completions of a run may run side by side
	if spec.AtMostOne(s.svc.Spec) {
		return s.isIrreplaceable(t) && !isOfSameRun
	}
	// The runs of a job with retries don't overlap either, but they don't wait for a node that is down.
	return !isOfSameRun && state.MayRun(t) && !s.isLost(t)
}
