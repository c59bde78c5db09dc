package state

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// If the failed task of a new version weren't the latest, its successors would start without a pause.
func TestANewVersionIsLaterThanAPreparedTaskOfTheSameMoment(t *testing.T) {
	now := &timestamppb.Timestamp{Seconds: 100}
	prepared := &api.Task{
		Version: "v1", Operation: "import",
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING, StartedAt: now, StateSince: now},
	}
	failed := &api.Task{
		Version: "v2", CreatedAt: now,
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_FAILED, StateSince: now},
	}
	require.Same(t, failed, Latest([]*api.Task{prepared, failed}))
	require.Same(t, prepared, latestIn(11, []*api.Task{prepared, failed}), "the log of 0.1.0 must replay as it was")
	failed.Version = "v1"
	require.Same(t, prepared, Latest([]*api.Task{prepared, failed}))
}
