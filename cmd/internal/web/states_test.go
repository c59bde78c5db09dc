package web

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestServiceThatCannotBePlaced(t *testing.T) {
	svc := &api.ServiceStatus{Name: "web", State: api.ServiceWaiting, Want: 1}
	st := &api.StackStatus{Stack: "shop", Services: []*api.ServiceStatus{svc}}
	task := &api.Task{ServiceId: "shop/web", Desired: api.TaskDesired_TASK_DESIRED_RUN}
	snap := &snapshot{tasks: &api.ListTasksResponse{Tasks: []*api.Task{task}}}
	require.Equal(t, busy, snap.stackBadge(st).Tone, "the scheduler hasn't seen the task yet")
	task.Wait = &api.Wait{Reason: "no node fits"}
	require.Equal(t, unplaced, snap.stackBadge(st))
	require.Contains(t, stackServices(snap, st).Render(), "badge bad")
	require.Contains(t, serviceProblem(svc, snap.serviceBadge("shop", svc), nil, false).HTML, "notice bad")
	task.NodeId = "n1"
	require.Equal(t, busy, snap.stackBadge(st).Tone, "it waits for something on its node")
}

func TestServiceWithoutAReadyTaskIsDown(t *testing.T) {
	svc := &api.ServiceStatus{Name: "web", State: api.OutcomeRolledBack, Want: 1, Ready: 1}
	st := &api.StackStatus{Stack: "shop", Services: []*api.ServiceStatus{svc}}
	task := &api.Task{ServiceId: "shop/web", NodeId: "n1", Desired: api.TaskDesired_TASK_DESIRED_RUN}
	snap := &snapshot{tasks: &api.ListTasksResponse{Tasks: []*api.Task{task}}}
	require.Equal(t, good, snap.serviceBadge("shop", svc).Tone)
	svc.Ready = 0
	require.Equal(t, badge{"down", bad}, snap.stackBadge(st))
	svc.State = api.ServiceStarting
	require.Equal(t, busy, snap.stackBadge(st).Tone)
	task.Unreachable = true
	require.Equal(t, badge{"down", bad}, snap.stackBadge(st))
}

func TestStatesDuringACanary(t *testing.T) {
	c := newRolloutCluster(t)
	snap := c.snapshot()
	st, svc := snap.stacks[0], snap.service("shop/web")
	svc.State, svc.Image, svc.Reason = api.ServiceUpdating, "web:2", "waits for an operator: orch rollout promote"
	require.Equal(t, warn, snap.stackBadge(st).Tone)
	text := stackServices(snap, st).Render()
	require.Contains(t, text, "badge warn")
	require.Contains(t, text, "web:1 → 2")
	require.NotContains(t, text, "orch rollout")

	lastOp(svc.Rollout).EndedAt = timestamppb.Now()
	require.Equal(t, busy, snap.stackBadge(st).Tone)
	svc.Rollout.Outcome = api.OutcomePaused
	require.True(t, snap.isNew(c.tasks[2]))
	svc.Rollout.Outcome = api.OutcomeSucceeded
	require.False(t, snap.isNew(c.tasks[2]))
}

func TestARollbackIsAWarning(t *testing.T) {
	require.Equal(t, warn, toneOf(api.OutcomeRolledBack))
}
