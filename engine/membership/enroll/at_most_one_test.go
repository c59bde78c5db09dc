package enroll_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// A node leaves only after its task of a service with at_most_one has ended.
func TestLeaveWaitsForASingleton(t *testing.T) {
	r := newRig(t)
	_, csr := r.request()
	_, err := r.join(r.token(time.Hour), "a", csr)
	r.check(err)
	lock := &api.ServiceSpec{
		Name: "lock", Mode: api.ModeReplicated, Replicas: 1, AtMostOne: true, Task: &api.TaskSpec{Image: "v"},
	}
	r.propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: "app", Spec: &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{lock}}},
		Versions: map[string]string{"lock": "v"},
	}}})
	const task = "app/lock.1#1"
	r.propose(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
		PutSlots: []*api.Slot{{Id: "app/lock.1", ServiceId: "app/lock", Key: "1", Version: "v"}},
		Create: []*api.Task{{
			Id: task, ServiceId: "app/lock", SlotId: "app/lock.1", Attempt: 1, Version: "v", NodeId: "a",
			Status: &api.TaskStatus{TaskId: task, State: api.TaskState_TASK_STATE_RUNNING},
		}},
	}}})
	_, err = r.Leave(r.as("a"), connect.NewRequest(&api.LeaveRequest{}))
	require.ErrorContains(t, err, task)
	require.NotNil(t, r.Store.View().Node("a"))

	r.propose(&api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{Reports: []*api.ReportStatus{{
		NodeId: "a", Statuses: []*api.TaskStatus{{TaskId: task, State: api.TaskState_TASK_STATE_STOPPED}},
	}}}}})
	_, err = r.Leave(r.as("a"), connect.NewRequest(&api.LeaveRequest{}))
	require.NoError(t, err)
}
