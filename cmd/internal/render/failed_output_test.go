package render

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestTheOutputOfACrashLoopIsThatOfAnAttemptThatHasEnded(t *testing.T) {
	attempt := func(n uint64, state api.TaskState) *api.Task {
		return &api.Task{
			SlotId: "app/web.1", Attempt: n, Failures: uint32(n - 1),
			Status: &api.TaskStatus{State: state, StartedAt: timestamppb.Now()},
		}
	}
	failed, next := attempt(5, api.TaskState_TASK_STATE_FAILED), attempt(6, api.TaskState_TASK_STATE_STARTING)
	require.Equal(t, []*api.Task{failed}, failedAttempts([]*api.Task{failed, next}))

	next.Status.State, next.Status.Ready = api.TaskState_TASK_STATE_RUNNING, true
	require.Empty(t, failedAttempts([]*api.Task{failed, next}))
}
