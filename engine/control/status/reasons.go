package status

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// While the slots are counted, these methods note what keeps the service from converging. judge chooses among the
// notes.

// crashLoopFailures is after how many consecutive failures, without ever having been ready, a service
// counts as failed for clients that wait for it. Its tasks are restarted all the same.
const crashLoopFailures = 5

// noteTaskOrNodeFailure records that a live task is out because of a failure, and not merely because it is new.
func (s *summary) noteTaskOrNodeFailure(t *api.Task) {
	isNodeDown := s.node(t.NodeId).GetStatus() == api.NodeDown
	isRestarting := t.Failures > 0 && !state.Ready(t)
	if isNodeDown || isRestarting || t.Status.GetUnobservedSince() != nil {
		s.tally.hasTaskOrNodeFailure = true
	}
}

// noteReason sets the service's reason from a live task, if that is the first to have one. Only a task that blocks all
// others replaces an earlier reason.
func (s *summary) noteReason(t *api.Task) {
	// The service must not run twice, and this task may still be running on a node that is down.
	if s.tally.waitForLostTask == "" && awaitsNode(t) && spec.AtMostOne(s.svc.Spec) {
		s.tally.waitForLostTask = Reason(t)
		s.Reason = s.tally.waitForLostTask
		s.Since = t.Wait.Since
		s.Deadline = nil // it may be left from an earlier task's reason
		return
	}
	if s.Reason != "" {
		return
	}
	if node := s.node(t.NodeId); node.GetStatus() == api.NodeDown {
		s.Reason = fmt.Sprintf("node %q is down", node.Name)
		s.Since = node.StatusSince
		s.Deadline = t.Wait.GetDeadline()
	} else if state.Wanted(t) && !state.Ready(t) {
		s.Reason = Reason(t)
		s.Since = cmp.Or(t.Wait.GetSince(), t.Status.GetStateSince(), s.Since)
		s.Deadline = t.Wait.GetDeadline()
	}
}

// noteStop records until when a live task may take to stop, if it is being stopped and is the last so far.
func (s *summary) noteStop(t *api.Task) {
	if limit := s.view.StopLimit(t); !limit.IsZero() && limit.After(s.StoppingUntil.AsTime()) {
		s.StoppingUntil = timestamppb.New(limit)
	}
}

// noteOutdatedTask records why a global service's slot still runs an earlier version, if it is the first. t may be nil.
func (s *summary) noteOutdatedTask(t *api.Task) {
	if s.tally.waitForOldTask == "" && t != nil {
		s.tally.waitForOldTask = fmt.Sprintf("%s still runs an earlier version: %s", t.SlotId, phrase.Reason(t.Wait))
	}
}

// noteFailing records that a slot is in a crash loop, or that its live task t has waited past its deadline.
func (s *summary) noteFailing(slot *api.Slot, t *api.Task, tasks []*api.Task) {
	if t.Version != slot.Version { // it is about to be replaced, and says nothing about its successor
		return
	}
	isInCrashLoop := t.Failures >= crashLoopFailures && t.Status.GetReadySince() == nil
	if isInCrashLoop && s.tally.whyFailing == "" {
		s.tally.whyFailing = WhyRestarting(t, tasks)
		s.tally.failingSince = t.FailingSince
	}
	// An overdue wait, as for a dependency, replaces the note about a crash loop. failingSince stays, as the service
	// has been failing since that loop began.
	if state.Wanted(t) && s.isOverdue(t) {
		s.tally.whyFailing = phrase.Reason(t.Wait)
	}
}

// isOverdue reports whether a task has waited past its deadline. The deadline of a backoff is only its normal end.
func (s *summary) isOverdue(t *api.Task) bool {
	if t.Wait.GetDeadline() == nil {
		return false
	}
	deadline := t.Wait.Deadline.AsTime()
	isBackoff := t.NotBefore != nil && !deadline.After(t.NotBefore.AsTime())
	return !isBackoff && !s.now.Before(deadline)
}

// noteLastFailure records how the previous task of a slot ended, if the slot is the first that restarts after a
// failure.
func (s *summary) noteLastFailure(tasks []*api.Task) {
	latest := state.Latest(tasks)
	isRestarting := state.Live(latest) && latest.Failures > 0 && !state.Ready(latest)
	if s.LastFailure != "" || !isRestarting || latest.Version != s.svc.Version {
		return
	}
	for _, t := range slices.Backward(tasks) {
		if st := t.Status.GetState(); st == api.TaskState_TASK_STATE_FAILED || st == api.TaskState_TASK_STATE_COMPLETE {
			s.LastFailure = t.Status.Message
			return
		}
	}
}

// noteOldTask records that a live task has yet to make way for its successor, if it is the first.
func (s *summary) noteOldTask(t *api.Task) {
	if s.tally.waitForOldTask != "" {
		return
	}
	if state.Wanted(t) {
		s.tally.waitForOldTask = fmt.Sprintf("%s will stop once all nodes route new traffic to its replacement", t.Id)
	} else {
		s.tally.waitForOldTask = fmt.Sprintf("waiting for the old task %s to stop", t.Id)
	}
}

// WhyNotRestarted returns that the restart policy has given up on a slot without live tasks, or "" if it hasn't.
func WhyNotRestarted(svc *api.Service, slot *api.Slot, tasks []*api.Task) string {
	last := state.Latest(tasks)
	hasFailed := last.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED
	if !hasFailed || svc.Spec.Mode == api.ModeJob {
		return ""
	}
	if last.Version != slot.Version || last.Retried {
		return "" // a release has given the slot a fresh start
	}
	policy := svc.Spec.Restart
	failures := last.Failures + 1 // the field only counts the failures before a task
	if policy.GetCondition() == api.RestartNone || reconcile.GaveUp(policy, tasks, failures) {
		return api.Failure(last, slot.Id+" is not restarted any more")
	}
	return ""
}

// WhyRestarting returns how and how often the tasks before t have failed, given all tasks of its slot.
func WhyRestarting(t *api.Task, tasks []*api.Task) string {
	if t.Failures == 1 {
		return withLastFailure(tasks, t.SlotId+" is restarting")
	}
	return withLastFailure(tasks, fmt.Sprintf("%s failed %d times in a row", t.SlotId, t.Failures))
}

// withLastFailure returns a summary, such as "web.1 failed 5 times in a row", with the message of the newest failed
// task.
func withLastFailure(tasks []*api.Task, text string) string {
	for _, t := range slices.Backward(tasks) {
		if t.Status.GetState() == api.TaskState_TASK_STATE_FAILED {
			return api.Failure(t, text)
		}
	}
	return text
}
