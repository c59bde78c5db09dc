package verdict

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestAGoalOnlyGivesUpOnAServiceThatHasNoOtherNode(t *testing.T) {
	now := time.Unix(3600, 0)
	resultWith := func(ready, want int32) GoalResult {
		health := &api.HealthVerdict{
			State: api.HealthDegraded, Since: timestamppb.New(now.Add(-time.Hour)),
			Cause: onNode(api.CauseNodeDown, "n3", ""),
		}
		s := &api.StackStatus{Stack: "s", Outcome: api.OutcomeSucceeded, Services: []*api.ServiceStatus{
			{Name: "shipper", Ready: ready, Want: want, AwaitingNodes: 1, Health: health},
		}}
		return GiveUpOnAbsentNodes(Released)(Standing{}, s, now).Result
	}
	require.Equal(t, GoalPending, resultWith(2, 3), "old tasks may still be stopping on the other nodes")
	require.Equal(t, GoalPending, resultWith(0, 3), "the tasks on the other nodes may still be starting")
	require.Equal(t, GoalFailed, resultWith(0, 1))
}
