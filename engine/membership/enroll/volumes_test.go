package enroll_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

func TestLeaveAbandonsAReplicaOnlyIfItsServiceCanSpareIt(t *testing.T) {
	r := newRig(t)
	name := "db-" + api.TaskPlaceholder("slot")
	db := &api.ServiceSpec{Name: "db", Mode: api.ModeReplicated, Replicas: 3, Task: &api.TaskSpec{
		Image: "v", Mounts: []*api.Mount{{Type: api.MountVolume, Source: name, Target: "/data"}},
	}}
	r.propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: &api.Release{Stack: "app", Spec: &api.StackSpec{
			Name: "app", Services: []*api.ServiceSpec{db}, Volumes: []*api.VolumeSpec{{Name: name, Replica: true}},
		}},
		Versions: map[string]string{"db": "v"},
	}}})
	for key, node := range map[string]string{"1": "a", "2": "b", "3": "c"} {
		_, csr := r.request()
		_, err := r.join(r.token(time.Hour), node, csr)
		r.check(err)
		r.propose(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: node, Status: api.NodeUp}}})
		slot := state.SlotID("app/db", key)
		r.propose(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
			Volumes: &api.ChangeVolumes{Put: []*api.Volume{{
				Id: "app/db-" + key, Number: 1, Kind: api.VolumeManaged, NodeId: node, NodeName: node, Exists: true,
				Slots: []string{slot},
			}}},
			PutSlots: []*api.Slot{{Id: slot, ServiceId: "app/db", Key: key, Version: "v"}},
			Create: []*api.Task{{
				Id: slot + "#1", ServiceId: "app/db", SlotId: slot, Attempt: 1, Version: "v", NodeId: node,
				Desired: api.TaskDesired_TASK_DESIRED_RUN,
			}},
		}}})
	}
	leave := connect.NewRequest(&api.LeaveRequest{AbandonVolumes: true})
	for node, task := range map[string]string{"b": "app/db.2#1", "c": "app/db.3#1"} {
		_, err := r.Leave(r.as("a"), leave)
		require.ErrorContains(t, err, `volume "app/db-1": app/db has too few other ready replicas`)
		r.propose(&api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{Reports: []*api.ReportStatus{{
			NodeId:   node,
			Statuses: []*api.TaskStatus{{TaskId: task, State: api.TaskState_TASK_STATE_RUNNING, Ready: true}},
		}}}}})
	}
	_, err := r.Leave(r.as("a"), leave)
	require.NoError(t, err)
}
