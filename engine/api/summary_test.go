package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestOnlyAHeldTaskThatCanStartWaitsForItsPredecessor(t *testing.T) {
	held := &api.Task{Hold: true, Desired: api.TaskDesired_TASK_DESIRED_RUN}
	require.Equal(t, "starts once the task before it has stopped", api.TaskReason(held))

	held.Status = &api.TaskStatus{Message: "the disk is full", HostFaultSince: timestamppb.Now()}
	require.Equal(t, "the disk is full", api.TaskReason(held))

	held.Desired, held.StopReason = api.TaskDesired_TASK_DESIRED_STOP, "rolled back"
	held.Status = &api.TaskStatus{State: api.TaskState_TASK_STATE_STOPPED}
	require.Equal(t, "rolled back", api.TaskReason(held))
}
