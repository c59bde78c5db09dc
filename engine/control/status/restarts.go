package status

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/internal/span"
)

// A slot keeps restarting if restartNotice of its tasks have failed within restartWindow, each after it had served for
// minService. Tasks that fail sooner leave the service without them, which is an outage.
const (
	restartNotice = 3
	restartWindow = 10 * time.Minute
	minService    = 5 * time.Second
)

// CodeRestarting is the code of the problem of a service whose tasks serve, but keep failing.
const CodeRestarting = "task_restarting"

// noteRestarts records a slot that keeps restarting, if it is the first.
func (s *summary) noteRestarts(slot *api.Slot, tasks []*api.Task) {
	if len(tasks) <= restartNotice || s.restarting != nil || s.svc.Spec.Mode == api.ModeJob {
		return
	}
	n := 0
	for _, t := range tasks {
		st := t.Status
		if end := st.GetStateSince().AsTime(); st.GetState() == api.TaskState_TASK_STATE_FAILED &&
			t.Version == slot.Version && s.now.Sub(end) < restartWindow && st.ReadySince != nil &&
			end.Sub(st.ReadySince.AsTime()) >= minService {
			n++
		}
	}
	if n >= restartNotice {
		s.restarting = &api.ServiceProblem{
			Service: s.svc.Name, Code: CodeRestarting, Note: true, Advice: "read `orch logs " + slot.Id + "`",
			Text: lastFailure(tasks, fmt.Sprintf("%s has failed at least %d times in %s", rollout.Short(slot.Id), n,
				span.Format(restartWindow))),
		}
	}
}
