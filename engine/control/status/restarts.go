package status

import (
	"cmp"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A slot keeps restarting if RestartNotice of its tasks have failed within restartWindow, each after it had served for
// minUptime. Tasks that fail sooner leave the service without them, which is an outage.
const (
	RestartNotice = 3
	restartWindow = 10 * time.Minute
	minUptime     = 5 * time.Second
)

// recentRestart is how long after its last failure such a slot counts as an outage, if it is the only one.
const recentRestart = 2 * time.Minute

// CodeRestarting is the code of the problem of a service whose tasks serve, but keep failing.
const CodeRestarting = "task_restarting"

// noteRestarts records a slot that keeps restarting, if it is the first.
func (s *summary) noteRestarts(slot *api.Slot, tasks []*api.Task) {
	// Such a slot has at least its failed tasks and their successor.
	if len(tasks) <= RestartNotice || s.tally.frequentRestarts != nil || s.svc.Spec.Mode == api.ModeJob {
		return
	}
	failures := 0
	var first, last *api.Task
	for _, t := range tasks {
		if t.Version == slot.Version && s.hasFailedAfterServing(t) {
			failures++
			first = cmp.Or(first, t)
			last = t
		}
	}
	if failures < RestartNotice {
		return
	}
	// Without another replica, clients fail at each restart. Otherwise the problem is only a note, which doesn't appear
	// in the service's warning.
	isOutage := s.Want == 1 && s.now.Sub(last.Status.StateSince.AsTime()) < recentRestart
	s.tally.frequentRestarts = &api.ServiceProblem{
		Service: s.svc.Name, Slot: slot.Id, Code: CodeRestarting, Note: !isOutage, Since: first.Status.StateSince,
		Advice: "read `orch logs " + slot.Id + "`",
		Text: fmt.Sprintf("%s has failed at least %d times in %s, most recently with: %s",
			rollout.Short(slot.Id), failures, span.Format(restartWindow), api.Failure(phrase.Worded(last))),
	}
}

// hasFailedAfterServing reports whether a task has failed within restartWindow, after it was ready for minUptime.
func (s *summary) hasFailedAfterServing(t *api.Task) bool {
	if t.Status.GetState() != api.TaskState_TASK_STATE_FAILED || t.Status.ReadySince == nil {
		return false
	}
	end := t.Status.StateSince.AsTime()
	return s.now.Sub(end) < restartWindow && end.Sub(t.Status.ReadySince.AsTime()) >= minUptime
}
