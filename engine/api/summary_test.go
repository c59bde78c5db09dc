package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func TestOnlyAHeldTaskThatCanStartWaitsForItsPredecessor(t *testing.T) {
	held := &Task{Hold: true, Desired: TaskDesired_TASK_DESIRED_RUN}
	require.Equal(t, "starts once the task before it has stopped", TaskReason(held))

	held.Status = &TaskStatus{Message: "the disk is full", HostFaultSince: timestamppb.Now()}
	require.Equal(t, "the disk is full", TaskReason(held))

	held.Desired, held.StopReason = TaskDesired_TASK_DESIRED_STOP, "rolled back"
	held.Status = &TaskStatus{State: TaskState_TASK_STATE_STOPPED}
	require.Equal(t, "rolled back", TaskReason(held))
}
