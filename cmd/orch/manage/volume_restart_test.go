package manage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// A task that drains keeps its service healthy, so an undelete would end before anything has restarted.
func TestAnUndeleteWaitsForTasksThatDrain(t *testing.T) {
	replaced := []*api.Volume{
		{Id: "shop/data", Slots: []string{"shop/db.1"}, Trash: &api.VolumeTrash{Pauses: []string{"shop/web"}}},
	}
	for service, want := range map[string]bool{"shop/db": true, "shop/web": true, "shop/other": false} {
		task := &api.Task{
			ServiceId: service, SlotId: service + ".1", Desired: api.TaskDesired_TASK_DESIRED_STOP,
			Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING, Ready: true},
		}
		require.Equal(t, want, hasYetToDrain(task, replaced), service)
		task.Drained = true
		require.False(t, hasYetToDrain(task, replaced), service)
	}
}

func TestAnUndeleteWaitsForTheRetryOfATaskThatFailedOnTheReplacedData(t *testing.T) {
	replacedAt := time.Unix(100, 0)
	replaced := []*api.Volume{{Slots: []string{"s/db.1"}, Trash: &api.VolumeTrash{At: timestamppb.New(replacedAt)}}}
	task := &api.Task{
		SlotId: "s/db.1", Desired: api.TaskDesired_TASK_DESIRED_RUN, Failures: 4,
		CreatedAt: timestamppb.New(replacedAt.Add(-time.Second)),
	}
	require.True(t, hasYetToRetry(task, replaced))
	task.CreatedAt = timestamppb.New(replacedAt.Add(time.Second))
	require.False(t, hasYetToRetry(task, replaced), "its predecessor has failed on the undeleted data")
}
