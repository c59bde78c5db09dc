package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/volume"
)

func TestARepeatedRecoveryOfARemovedVolumeFollowsTheFirst(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	s, _ = hourly()
	s.Services[0].Task.Mounts, s.Volumes = nil, nil
	w.run(s)
	w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data}))
	request := &api.RestoreVolumeRequest{Volume: data, Recover: true}
	first, err := w.Restore(request)
	require.NoError(t, err)

	require.True(t, w.view().Volume(first.Rows[0].Key()).Busy())
	for w.view().Volume(first.Rows[0].Key()).Busy() {
		again, err := backup.Restore(w.view(), request, "second", "ann", w.Now)
		require.NoError(t, err)
		require.Nil(t, again.Changes())
		require.Equal(t, first.Operation.Id, again.Operation.Id)
		w.must(w.Advance(100 * time.Millisecond))
	}
}
