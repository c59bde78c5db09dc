package status_test

import (
	"testing"

	"orch/engine/api"
	"orch/engine/control/status"
)

// A task that has completed while its node was down is shown as complete once the node has reported that.
func TestEndedTaskIsNotUnreachable(t *testing.T) {
	row := &api.Task{Unreachable: true, Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_COMPLETE}}
	if got := api.Summarize(status.TaskAsShown(row, &api.Node{Status: api.NodeUp}), "a", "").State; got != "complete" {
		t.Errorf("its state is %q", got)
	}
	if !row.Unreachable {
		t.Error("the row was changed")
	}
}
