package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestObstacleNamesTheOperation(t *testing.T) {
	for kind, want := range map[string]string{
		api.OperationImport:  "the import of the volume is in progress",
		api.OperationRecover: "the recovery of the volume is in progress",
	} {
		busy := &track{row: &api.Volume{Operation: &api.VolumeOperation{Kind: kind}}}
		require.Equal(t, want, phrase.Text(busy.dataObstacle().why))
	}
}
