package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

func TestRoleOfEverySlot(t *testing.T) {
	const stopFirst, startFirst = api.OrderStopFirst, api.OrderStartFirst
	for _, row := range []struct {
		removed      bool
		group, order string
		other, twin  state.SlotRole // the role with any other key, and with that of a twin
	}{
		{false, "", "", state.SlotRegular, state.SlotRegular},
		{false, "", stopFirst, state.SlotRegular, state.SlotRegular},
		{false, "", startFirst, state.SlotRegular, state.SlotRegular},
		{false, "green", "", state.SlotSurge, state.SlotTwin},
		{false, "green", stopFirst, state.SlotSurge, state.SlotTwin},
		{false, "green", startFirst, state.SlotSurge, state.SlotTwin},
		{true, "", "", state.SlotLeaving, state.SlotLeaving},
		{true, "", stopFirst, state.SlotLeaving, state.SlotLeaving},
		{true, "", startFirst, state.SlotLeaving, state.SlotStandingIn},
		{true, "green", "", state.SlotLeaving, state.SlotLeaving},
		{true, "green", stopFirst, state.SlotLeaving, state.SlotLeaving},
		{true, "green", startFirst, state.SlotLeaving, state.SlotStandingIn},
	} {
		byKey := map[string]state.SlotRole{"2": row.other, "n1": row.other, "n1+": row.other, "2+": row.twin}
		for key, want := range byKey {
			slot := &api.Slot{Id: "shop/web." + key, Removed: row.removed, Group: row.group, Order: row.order}
			role := state.SlotRoleOf(slot)
			require.Equal(t, want, role, "%v", slot)
			require.Equal(t, row.removed, role.IsRemoved(), "%v", slot)
			require.Equal(t, !row.removed && row.group != "", role.InSurge(), "%v", slot)
			require.Equal(t, role == state.SlotRegular, state.IsRegular(slot), "%v", slot)
		}
	}
	require.Equal(t, state.SlotLeaving, state.SlotRoleOf(nil))
}

func TestServingLevelOfEveryTask(t *testing.T) {
	const run, stop = api.TaskDesired_TASK_DESIRED_RUN, api.TaskDesired_TASK_DESIRED_STOP
	var statuses []*api.TaskStatus
	for number := range api.TaskState_name {
		st := api.TaskState(number)
		statuses = append(statuses, &api.TaskStatus{State: st}, &api.TaskStatus{State: st, Ready: true})
	}
	nodes := []*api.Node{nil, {Status: api.NodeJoining}, {Status: api.NodeDown}, {Status: api.NodeUp}}
	for _, row := range []struct {
		task      *api.Task
		up, notUp state.ServingLevel // by the status of its node, if it runs and is ready
	}{
		{&api.Task{Desired: run}, state.ServingOnUpNode, state.ServingReachable},
		{&api.Task{Desired: run, Unreachable: true}, state.ServingAsLastReported, state.ServingAsLastReported},
		{&api.Task{Desired: stop}, state.ServingUntilDrained, state.ServingUntilDrained},
		{&api.Task{Desired: stop, Unreachable: true}, state.ServingUntilDrained, state.ServingUntilDrained},
		{&api.Task{Desired: stop, Drained: true}, state.NotServing, state.NotServing},
		{&api.Task{Desired: stop, StopReasonPhrase: phrase.SlotUnwanted}, state.NotServing, state.NotServing},
	} {
		for _, status := range statuses {
			task := row.task
			task.Status = status
			for _, node := range nodes {
				want := row.notUp
				if node.GetStatus() == api.NodeUp {
					want = row.up
				}
				if status.State != api.TaskState_TASK_STATE_RUNNING || !status.Ready {
					want = state.NotServing
				}
				require.Equal(t, want, state.ServingLevelOf(task, node), "%v on %v", task, node)
				require.Equal(t, want >= state.ServingAsLastReported, state.Serving(task), "%v", task)
				require.Equal(t, want >= state.ServingReachable, state.IsServingReachable(task), "%v", task)
			}
		}
	}
	require.Equal(t, state.NotServing, state.ServingLevelOf(nil, nil))
}

func TestASlotServesAsWellAsItsBestTask(t *testing.T) {
	ready := &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING, Ready: true}
	tasks := []*api.Task{{Status: ready}, {Status: ready, Unreachable: true}, {}}
	findNode := func(string) *api.Node { return &api.Node{Status: api.NodeUp} }
	levels := []state.ServingLevel{state.ServingOnUpNode, state.ServingAsLastReported, state.NotServing}
	for i, level := range levels {
		want := state.Standing{Role: state.SlotRegular, Serving: level}
		require.Equal(t, want, state.StandingOf(&api.Slot{}, tasks[i:], findNode))
	}
}
