package render

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAnUnusedCopySaysWhetherItsRemovalKeepsTheFiles(t *testing.T) {
	for kind, effect := range map[string]string{
		api.VolumeManaged:  "removes it",
		api.VolumeFolder:   "keeps its files",
		api.VolumeExternal: "keeps its files",
	} {
		state, why := VolumeState(&api.VolumeStatus{
			Id: "shop/data", Node: "a", Condition: api.VolumeOK, Unused: true, Row: &api.Volume{Kind: kind},
		})
		require.Equal(t, VolumeUnused, state)
		require.Contains(t, why, "`orch volume rm shop/data --node a` "+effect, kind)
	}
}
