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

// mustEndFirst reports whether a task has to end before another one may start in its place. A task that is held or
// has no node can't be running (MayRun), so it never has to.
func (s *service) mustEndFirst(t *api.Task) bool {
	if !spec.AtMostOne(s.svc.Spec) || !state.MayRun(t) || s.node(t.NodeId) == nil {
		return false
	}
	if !s.endsByTimeout(t) {
		return true // only its agent's report can prove that it has ended
	}
	if end := s.enforcedEnd(t); s.now.Before(end) {
		s.wakeAt(end)
		return true
	}
	return false
}

// endsByTimeout reports whether a task's node is down, and the engine can rely on its agent to stop the task for its
// timeout.
func (s *service) endsByTimeout(t *api.Task) bool {
	n := s.node(t.NodeId)
	if t.Deadline == nil || n.GetStatus() != api.NodeDown {
		return false
	}
	if s.svc.Spec.AtMostOne {
		return false // the playbook asks for proof; only a job that merely has no retries relies on its timeout
	}
	// An older agent doesn't know deadlines, and one whose runtime doesn't answer can't stop anything.
	return state.AgentSet(n) >= deadlineSet && t.Status.GetUnobservedSince() == nil
}

// enforcedEnd returns by when a task that ends by its timeout has stopped.
func (s *service) enforcedEnd(t *api.Task) time.Time {
	// If the node went down after the deadline, the task may only just have begun to stop.
	end := span.Later(t.Deadline.AsTime(), s.node(t.NodeId).StatusSince.AsTime())
	return end.Add(spec.TotalStopGrace(s.view.Version(s.svc.Id, t.Version).GetTask()) + stopMargin)
}

// awaitsTimeout reports whether a lost node is about to stop the task of an earlier run. A scheduled run is late until
// then, or it would spend its own timeout waiting, and be stopped halfway.
func (s *service) awaitsTimeout() bool {
	return slices.ContainsFunc(s.Tasks, func(t *api.Task) bool {
		return s.mustEndFirst(t) && s.endsByTimeout(t)
	})
}

// endWait returns the wait for the end of a rival.
func (s *service) endWait(t *api.Task) *api.Wait {
	if !s.isUnreachable(t) {
		return s.newWait(phrase.AwaitsEnd(t.Id))
	}
	n := s.node(t.NodeId)
	if s.isUnobserved(t) {
		why := phrase.UnobservedSingle(n.Name, t.Id, t.Status.Message)
		return &api.Wait{ReasonPhrase: why, Since: t.Status.UnobservedSince}
	}
	if s.endsByTimeout(t) {
		end := s.enforcedEnd(t)
		return &api.Wait{ReasonPhrase: phrase.AwaitsTimeout(n.Name, t.Id), Since: n.StatusSince, Deadline: stamp(end)}
	}
	return &api.Wait{ReasonPhrase: phrase.AwaitsReturn(n.Name, t.Id), Since: n.StatusSince}
}

// explainUnprovenEnd sets the wait of an unreachable task that must not run twice. A service's wanted task that a
// volume ties to its node is left to explainDownNode or explainUnobserved, which name that volume.
func (s *service) explainUnprovenEnd(t *api.Task) {
	if s.isJob() || !state.Wanted(t) || s.tyingVolume(s.slot[t.SlotId], t) == nil {
		s.setWaitOnce(t, s.endWait(t))
	}
}

// rival returns a task that has to end before t may start, or nil. It may be in another slot, as after a change of the
// count.
func (s *service) rival(t *api.Task) *api.Task {
	if !spec.AtMostOne(s.svc.Spec) && !s.isJob() {
		// Such a service only waits for a twin that can't share its slot's data any more.
		return s.rivalTwin(t)
	}
	// One search serves the whole plan, which only starts the tasks of one run.
	rivals := s.rivals.get(func() []*api.Task { return s.rivalsOfRun(t.Run) })
	for _, other := range rivals {
		if other.Id != t.Id {
			return other
		}
	}
	return nil
}

func (s *service) rivalsOfRun(run uint64) (rivals []*api.Task) {
	for _, t := range s.view.TasksOf(s.svc.Id) { // including the skipped slots
		if s.isRivalOfRun(t, run) {
			rivals = append(rivals, t)
		}
	}
	return rivals
}

// isRivalOfRun reports whether a task keeps the tasks of a run from starting. Only jobs have runs other than 0.
func (s *service) isRivalOfRun(t *api.Task, run uint64) bool {
	// The completions of a run may run side by side, and replaceAttempt keeps the attempts of one slot apart.
	isOfSameRun := s.isJob() && t.Run == run
	if spec.AtMostOne(s.svc.Spec) {
		return s.mustEndFirst(t) && !isOfSameRun
	}
	// The runs of a job with retries don't overlap either, but they don't wait for a node that is down.
	return !isOfSameRun && state.MayRun(t) && !s.isLost(t)
}
