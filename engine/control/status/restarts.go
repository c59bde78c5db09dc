package status

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// A slot keeps restarting if RestartNotice of its tasks have failed within restartWindow, each after it had served for
// minService. Tasks that fail sooner leave the service without them, which is an outage.
const (
	RestartNotice = 3
	restartWindow = 10 * time.Minute
	minService    = 5 * time.Second
)

// CodeRestarting is the code of the problem of a service whose tasks serve, but keep failing.
const CodeRestarting = "task_restarting"

// noteRestarts records a slot that keeps restarting, if it is the first.
func (s *summary) noteRestarts(slot *api.Slot, tasks []*api.Task) {
	if len(tasks) <= RestartNotice || s.restarting != nil || s.svc.Spec.Mode == api.ModeJob {
		return
	}
	n, last := 0, (*api.Task)(nil)
	for _, t := range tasks {
		st := t.Status
		if end := st.GetStateSince().AsTime(); st.GetState() == api.TaskState_TASK_STATE_FAILED &&
			t.Version == slot.Version && s.now.Sub(end) < restartWindow && st.ReadySince != nil &&
			end.Sub(st.ReadySince.AsTime()) >= minService {
			n, last = n+1, t
		}
	}
	if n >= RestartNotice {
		// Without another replica, clients fail at each restart.
		isOutage := s.Want == 1 && s.now.Sub(last.Status.StateSince.AsTime()) < restartWindow/5
		s.restarting = &api.ServiceProblem{
			Service: s.svc.Name, Code: CodeRestarting, Note: !isOutage, Advice: "read `orch logs " + slot.Id + "`",
			Text: fmt.Sprintf("%s has failed at least %d times in %s, most recently with: %s",
				rollout.Short(slot.Id), n, span.Format(restartWindow), api.Failure(phrase.Worded(last))),
		}
	}
}
