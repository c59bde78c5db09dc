package web

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRollbackQuestionSaysWhatBecomesOfData(t *testing.T) {
	got := describePreview(&api.ApplyResponse{
		Changes:  []*api.Change{{Action: api.ChangeDelete, Kind: api.KindVolume, Name: "data", Kept: true}},
		Detached: []*api.DetachedData{{Text: "db gets an empty volume"}},
	})
	require.Equal(t, []string{"Stops using volume data, which is kept.", "Warning: db gets an empty volume."}, got)
}
