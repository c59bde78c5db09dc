package manage

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestExplainQuotesNoCrashOfAnEarlierRelease(t *testing.T) {
	crashed := &api.Task{
		Id: "shop/web.1#7", Version: "bad",
		Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_FAILED, StartedAt: timestamppb.Now()},
	}
	for name, c := range map[string]struct {
		id, version, change string
		isQuoted            bool
	}{
		"a later release is blocked": {"shop/web", "good", api.ChangeBlocked, false},
		"it is the current version":  {"shop/web", "bad", api.ChangeBlocked, true},
		"it was just rolled back":    {"shop/web", "good", api.ChangeFailedRestored, true},
		"the user has named it":      {crashed.Id, "good", api.ChangeBlocked, true},
	} {
		s := &api.ServiceStatus{
			Version: c.version,
			Health:  &api.HealthVerdict{State: api.HealthOK}, Change: &api.ChangeVerdict{State: c.change},
		}
		quoted := failedTask(s, &api.SlotExplanation{Tasks: []*api.Task{crashed}}, c.id)
		require.Equal(t, c.isQuoted, quoted != nil, name)
	}
}
