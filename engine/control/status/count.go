package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// crashLoop is after how many consecutive failures, without ever having been ready, a service
// counts as failed for clients that wait for it. Its tasks are restarted all the same.
const crashLoop = 5

// count sums up the slots of the service.
func (s *summary) count() {
	type filled struct {
		slot  *api.Slot
		tasks []*api.Task
	}
	byLength := map[int][]filled{} // of the key: that gives the order of state.SortSlots
	for slot, tasks := range s.view.SlotTasks(s.svc.Id) {
		if state.Declared(slot) && !s.isLeftOver(slot) {
			s.Want++
		}
		byLength[len(slot.Key)] = append(byLength[len(slot.Key)], filled{slot, tasks})
	}
	switch s.svc.Spec.Mode {
	case api.ModeReplicated:
		s.Want = state.Replicas(s.svc)
	case api.ModeGlobal:
		hosts, waits := s.near()
		s.Want, s.waits = max(s.Want, s.fitting(hosts)), waits
	case api.ModeJob:
		s.Want = max(s.svc.Spec.Job.GetCompletions(), 1)
	}
	for _, n := range slices.Sorted(maps.Keys(byLength)) {
		for _, f := range byLength[n] {
			s.slot(f.slot, f.tasks)
		}
	}
	if s.svc.Spec.Mode != api.ModeJob {
		s.Ready += int32(s.completed)
	}
}

// isLeftOver reports whether a slot doesn't fit the service's mode, or a global service's constraints. It stays
// declared until the control loop has seen the release, but says nothing about that.
func (s *summary) isLeftOver(slot *api.Slot) bool {
	if s.svc.Spec.Mode != api.ModeGlobal {
		_, err := strconv.Atoi(state.SlotNode(slot))
		return err != nil
	}
	n := s.view.NodeNamed(state.SlotNode(slot))
	return n == nil || !spec.Fits(s.svc.Spec, n)
}

// near returns the nodes with tasks of the service that a global one is near, or nil if there is no such service. waits
// is set if that service wants tasks, but has none yet.
func (s *summary) near() (hosts map[string]bool, waits string) {
	name := s.svc.Spec.GetPlacement().GetNear()
	if name == "" {
		return nil, ""
	}
	id := spec.ServiceID(s.svc.Stack, name)
	hosts = reconcile.Hosts(s.view, id)
	if other := s.view.Service(id); len(hosts) == 0 && state.Replicas(other) > 0 && !other.Removed {
		waits = fmt.Sprintf("waiting until %s has a task", name)
	}
	return hosts, waits
}

// fitting returns how many nodes are to have a task of a global service, also before it has a slot
// there. hosts are the nodes to choose from; nil: all.
func (s *summary) fitting(hosts map[string]bool) int32 {
	n := int32(0)
	for _, node := range s.view.Nodes() {
		if node.Availability == api.NodeActive && spec.CanRun(s.svc.Spec, node) && (hosts == nil || hosts[node.Id]) {
			n++
		}
	}
	return n
}

// slot adds one slot's tasks, oldest first, to the sums.
func (s *summary) slot(slot *api.Slot, tasks []*api.Task) {
	live, ready, updated := 0, false, false
	latest := state.Latest(tasks)
	if state.Declared(slot) && s.view.IsExcess(s.svc, tasks) {
		s.excess, s.noRoom = s.excess+1, phrase.Reason(latest.Wait)
		return
	}
	for _, t := range tasks {
		if state.IsLingering(t) && !state.IsTurnedOff(s.view, s.svc) {
			s.Finishing = append(s.Finishing, t.Id)
			continue
		}
		// A move doesn't disturb a task until it stops it.
		if !state.Live(t) || state.IsStandby(t) && state.Wanted(latest) {
			continue
		}
		live++
		st := t.Status.GetState()
		known := !isUnknown(t, s.node(t.NodeId))
		if known && st >= api.TaskState_TASK_STATE_STARTING && st <= api.TaskState_TASK_STATE_RUNNING {
			s.Running++
		}
		if known && isReady(t) && !s.isLeftOver(slot) {
			ready = true
			updated = updated || t.Version == slot.Version && slot.Version == s.svc.Version
		}
		s.explain(t)
		s.loops(slot, t, tasks)
	}
	s.live += live
	s.restarts(tasks)
	s.noteRestarts(slot, tasks)
	if ready && state.Declared(slot) {
		s.Ready++
		if updated {
			s.Updated++
		}
	}
	switch {
	case live == 0 && latest != nil:
		s.ended(slot, tasks)
	case live == 1 && updated:
		s.settled++
	case state.Declared(slot) && live > 0 && state.IsScaledAway(latest):
		s.hands = cmp.Or(s.hands, fmt.Sprintf("waiting for the old task %s to stop", latest.Id))
	case live > 1 && updated:
		s.handsOver(slot, tasks)
	}
}

// isReady reports whether a task makes its slot ready. One that drains still serves until it has drained, but one that
// was scaled away doesn't come back with its slot.
func isReady(t *api.Task) bool { return state.Ready(t) && !t.Drained && !state.IsScaledAway(t) }

// explain sets the reason why the service hasn't converged, if a live task is the first to have one.
func (s *summary) explain(t *api.Task) {
	node := s.down(t.NodeId)
	s.faulty = s.faulty || node != nil || t.Status.GetUnobservedSince() != nil || t.Failures > 0 && !state.Ready(t)
	switch {
	case s.blocked != "":
	case t.Unreachable && t.Wait != nil && spec.AtMostOne(s.svc.Spec):
		s.blocked = Reason(t)
		s.Reason, s.Since, s.Deadline = s.blocked, t.Wait.Since, nil
	case s.Reason != "":
	case node != nil:
		s.Reason = fmt.Sprintf("node %q is down", node.Name)
		s.Since, s.Deadline = node.StatusSince, t.Wait.GetDeadline()
	case state.Wanted(t) && !state.Ready(t):
		s.Reason, s.Deadline = Reason(t), t.Wait.GetDeadline()
		s.Since = cmp.Or(t.Wait.GetSince(), t.Status.GetStateSince(), s.Since)
	}
}

// loops records that a slot fails repeatedly, or that its live task t has waited past its deadline.
func (s *summary) loops(slot *api.Slot, t *api.Task, tasks []*api.Task) {
	if t.Version != slot.Version { // it is about to be replaced, and says nothing about its successor
		return
	}
	if t.Failures >= crashLoop && t.Status.GetReadySince() == nil && s.looping == "" {
		s.looping = lastFailure(tasks, fmt.Sprintf("%s failed %d times in a row", slot.Id, t.Failures))
		s.loopingSince = t.FailingSince
	}
	overdue := t.Wait.GetDeadline() != nil && !s.now.Before(t.Wait.Deadline.AsTime())
	backsOff := t.NotBefore != nil && !t.Wait.GetDeadline().AsTime().After(t.NotBefore.AsTime())
	if overdue && !backsOff && state.Wanted(t) {
		s.looping = phrase.Reason(t.Wait)
	}
}

// restarts records how the previous task of a slot ended, if the slot is the first that restarts after a failure.
func (s *summary) restarts(tasks []*api.Task) {
	latest := state.Latest(tasks)
	if s.LastFailure != "" || latest.GetFailures() == 0 || latest.Version != s.svc.Version || !state.Live(latest) ||
		state.Ready(latest) {
		return
	}
	for _, t := range slices.Backward(tasks) {
		if st := t.Status.GetState(); st == api.TaskState_TASK_STATE_FAILED || st == api.TaskState_TASK_STATE_COMPLETE {
			s.LastFailure = t.Status.Message
			return
		}
	}
}

// handsOver records that a task of an older version runs until its successor is in rotation, or is stopping.
func (s *summary) handsOver(slot *api.Slot, tasks []*api.Task) {
	for _, t := range tasks {
		if s.hands == "" && t.Version != slot.Version && state.Wanted(t) {
			s.hands = fmt.Sprintf("%s will stop once all nodes route new traffic to its replacement", t.Id)
		} else if s.hands == "" && t.Version != slot.Version && state.Live(t) {
			s.hands = fmt.Sprintf("waiting for the old task %s to stop", t.Id)
		}
	}
}

// ended records how a slot without live tasks has ended: completed, or given up.
func (s *summary) ended(slot *api.Slot, tasks []*api.Task) {
	last := state.Latest(tasks)
	policy := s.svc.Spec.Restart
	switch st := last.Status.GetState(); {
	case s.svc.Spec.Mode == api.ModeJob:
		if st == api.TaskState_TASK_STATE_COMPLETE && last.Run == s.svc.Run.GetNumber() {
			s.completed++
		}
	case last.Version != slot.Version: // the slot is about to get a new task
	case st == api.TaskState_TASK_STATE_COMPLETE &&
		(policy.GetCondition() == api.RestartOnFailure || policy.GetCondition() == api.RestartNone):
		s.completed++
	case st == api.TaskState_TASK_STATE_FAILED && !last.Retried &&
		(policy.GetCondition() == api.RestartNone || reconcile.GaveUp(policy, tasks, last.Failures+1)):
		s.gaveUp = cmp.Or(s.gaveUp, api.Failure(last, slot.Id+" is not restarted any more"))
	}
}

// lastFailure returns the reason of the newest failed task, with known facts added.
func lastFailure(tasks []*api.Task, known string) string {
	for _, t := range slices.Backward(tasks) {
		if t.Status.GetState() == api.TaskState_TASK_STATE_FAILED {
			return api.Failure(t, known)
		}
	}
	return known
}
