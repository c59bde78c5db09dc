package render

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestAnUndeleteNamesEachArchiveOnce(t *testing.T) {
	replayed := &api.Volume{Origin: &api.VolumeOrigin{Replay: &api.Replay{History: "shop/log"}}}
	require.Len(t, UndeleteNotes([]*api.Volume{replayed, {}, replayed}), 1)
}

func TestAReversedReplayHasNoResult(t *testing.T) {
	op := &api.VolumeOperation{Generation: 1, Replay: &api.Replay{Reached: timestamppb.Now()}}
	require.NotEmpty(t, ReplayResult(&api.Volume{Generation: 1, Operation: op}))
	require.Empty(t, ReplayResult(&api.Volume{Operation: op}))
}

func TestAGoalOnlyClaimsThePromisedTime(t *testing.T) {
	until := timestamppb.Now()
	require.Equal(t, zonedTime(until), ReplayGoal(&api.Replay{Until: until, Promised: until}))
	earlier := timestamppb.New(until.AsTime().Add(-time.Minute))
	require.Equal(t, "its last commit by "+zonedTime(until)+", at "+zonedTime(earlier)+" or later",
		ReplayGoal(&api.Replay{Until: until, Promised: earlier}))
}
