package state_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

func releaseWithRoles(t *testing.T, l *log, subnet string, roles ...*api.Role) {
	task := &api.TaskSpec{Networks: []string{"a"}, Roles: roles}
	require.NoError(t, l.do(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		BaseRelease: l.View().Stack("s").GetRelease(), Versions: map[string]string{"db": "v1"},
		Release: &api.Release{Stack: "s", Spec: &api.StackSpec{
			Name: "s", Networks: []*api.NetworkSpec{{Name: "a", Subnet: subnet}},
			Services: []*api.ServiceSpec{{Name: "db", Mode: api.ModeReplicated, Replicas: 2, Task: task}},
		}},
	}}}))
}

func TestRolesKeepTheirAddresses(t *testing.T) {
	l := &log{State: state.New()}
	for range 2 {
		releaseWithRoles(t, l, "10.1.0.0/24", &api.Role{Name: "primary", Single: true}, &api.Role{Name: "standby"})
		roles := state.ServedRoles(l.View().Service("s/db"))
		require.Len(t, roles, 2)
		assert.Equal(t, []any{"10.1.0.3", true, "10.1.0.4", false},
			[]any{roles[0].Addresses["a"], roles[0].Single, roles[1].Addresses["a"], roles[1].Single})
	}
}

func TestWhoHoldsARole(t *testing.T) {
	l := &log{State: state.New()}
	releaseWithRoles(t, l, "10.1.0.0/24", &api.Role{Name: "primary", Single: true})
	const one, two = "s/db.1#1", "s/db.2#1"
	for key, id := range map[string]string{"1": one, "2": two} {
		slot := &api.Slot{Id: state.SlotID("s/db", key), ServiceId: "s/db", Key: key, Version: "v1"}
		require.NoError(t, l.changes(&api.Changes{PutSlots: []*api.Slot{slot}, Create: []*api.Task{{
			Id: id, ServiceId: "s/db", SlotId: slot.Id, Attempt: 1, Version: "v1", NodeId: "n",
			Status: &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_ASSIGNED},
		}}}))
	}
	report := func(id, message string, roles ...string) {
		s := &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_STARTING, Message: message, Roles: roles}
		require.NoError(t, l.do(&api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{
			Reports: []*api.ReportStatus{{NodeId: "n", Statuses: []*api.TaskStatus{s}}},
		}}}))
	}
	want := func(changed string, holders ...string) {
		t.Helper()
		var got []string
		for _, task := range l.View().RoleHolders("s/db", "primary") {
			got = append(got, task.Id)
		}
		assert.Equal(t, holders, got)
		for _, id := range []string{one, two} {
			assert.Equal(t, id == changed, l.View().Task(id).Epoch == l.index, "whether nodes learn about %s", id)
		}
	}
	report(one, "", "primary")
	want(one, one)
	report(two, "", "primary")
	want(two, two, one)
	report(one, "something else has changed", "primary")
	want("", two, one)
	report(one, "")
	want(one, two)
	require.NoError(t, l.changes(&api.Changes{Change: []*api.TaskChange{
		{Id: two, Desired: api.TaskDesired_TASK_DESIRED_STOP},
	}}))
	want(two)
}
