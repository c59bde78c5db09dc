package backup

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// A volume was removed, and its older backup restored into a new row, whose generations start again.
func TestAReusedGenerationDoesNotHideARestore(t *testing.T) {
	restored := &api.Backup{Generation: 1, TakenAt: &timestamppb.Timestamp{Seconds: 100}}
	bad := &api.Backup{Generation: 1, TakenAt: &timestamppb.Timestamp{Seconds: 200}}
	row := &api.Volume{
		Generation: 1, CreatedAt: &timestamppb.Timestamp{Seconds: 300},
		Origin: &api.VolumeOrigin{Generation: 1, TakenAt: restored.TakenAt},
	}
	v := state.New().View()
	require.True(t, isUndoneByRestore(v, bad, row))
	require.Same(t, restored, originOfData(v, row, []*api.Backup{bad, restored}))
}
