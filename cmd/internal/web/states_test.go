package web

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestStatesDuringACanary(t *testing.T) {
	c := newRolloutCluster(t)
	cs := c.clusterState()
	st, svc := cs.stacks[0], cs.service("shop/web")
	svc.Want, svc.Ready = 3, 3
	svc.State, svc.Image, svc.Reason = api.ServiceUpdating, "web:2", "waits for an operator: orch rollout promote"
	require.Equal(t, warn, stackBadge(st).Tone)
	text := stackServices(st, nil).Render()
	require.Contains(t, text, "badge warn")
	require.Contains(t, text, "web:1 → 2")
	require.NotContains(t, text, "orch rollout")

	lastOp(svc.Rollout).EndedAt = timestamppb.Now()
	require.Equal(t, busy, stackBadge(st).Tone)
	svc.Rollout.Outcome = api.OutcomePaused
	require.True(t, cs.isNew(c.tasks[2]))
	svc.Rollout.Outcome = api.OutcomeSucceeded
	require.False(t, cs.isNew(c.tasks[2]))
}

func TestARollbackIsAWarning(t *testing.T) {
	require.Equal(t, warn, toneOf(api.OutcomeRolledBack))
}

func TestATaskThatHasBeenReadyIsNotStarting(t *testing.T) {
	task := &api.Task{NodeId: "n1", Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING}}
	require.Equal(t, badge{"starting", busy}, taskBadge(task))
	task.Status.ReadySince = timestamppb.Now()
	require.Equal(t, badge{"not ready", warn}, taskBadge(task))
}
