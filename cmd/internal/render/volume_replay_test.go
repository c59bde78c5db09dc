package render

import (
	"testing"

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
