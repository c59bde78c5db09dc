package verdict_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/verdict"
)

func TestAGoalOnlyGivesUpOnAServiceThatHasNoOtherNode(t *testing.T) {
	now := time.Unix(3600, 0)
	resultWith := func(ready, want int32) verdict.GoalResult {
		health := &api.HealthVerdict{
			State: api.HealthDegraded, Since: timestamppb.New(now.Add(-time.Hour)),
			Cause: &api.VerdictCause{Code: api.CauseNodeDown, Node: "n3"},
		}
		s := &api.StackStatus{Stack: "s", Outcome: api.OutcomeSucceeded, Services: []*api.ServiceStatus{
			{Name: "shipper", Ready: ready, Want: want, AwaitingNodes: 1, Health: health},
		}}
		return verdict.GiveUpOnAbsentNodes(verdict.Released)(verdict.Standing{}, s, now).Result
	}
	require.Equal(t, verdict.GoalPending, resultWith(2, 3), "old tasks may still be stopping on the other nodes")
	require.Equal(t, verdict.GoalPending, resultWith(0, 3), "the tasks on the other nodes may still be starting")
	require.Equal(t, verdict.GoalFailed, resultWith(0, 1))
}
