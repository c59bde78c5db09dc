package render

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/clients"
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

func TestTheOutputOfACrashPrecedesThatOfItsFirstRetry(t *testing.T) {
	crashed := &api.Task{
		Id: "app/web.1#1", SlotId: "app/web.1", Attempt: 1,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_FAILED, StartedAt: timestamppb.Now()},
	}
	retry := &api.Task{
		Id: "app/web.1#2", SlotId: "app/web.1", Attempt: 2, Failures: 1,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING, StartedAt: timestamppb.Now()},
	}
	require.Equal(t, []*api.Task{crashed, retry}, failedAttempts([]*api.Task{retry, crashed}))

	retry.Status.Ready = true
	require.Empty(t, failedAttempts([]*api.Task{retry, crashed}))
}

// hangingLogs is a cluster whose logs never arrive.
type hangingLogs struct{ clients.Cluster }

func (hangingLogs) Logs(
	ctx context.Context, _ *connect.Request[api.LogsRequest],
) (*connect.ServerStreamForClient[api.LogBatch], error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestTheLastOutputOfAHangingNodeIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		PrintLastOutput(t.Context(), &out, hangingLogs{}, &api.Task{Id: "s/web.1#1"})
		require.Equal(t, "\nLast output of s/web.1#1:\norch: the output didn't arrive within 15s\n", out.String())
	})
}
