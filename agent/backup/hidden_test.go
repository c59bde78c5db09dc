package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTheVolumeOfAnImageHidesData(t *testing.T) {
	outer := t.TempDir() // this process stands in for the task
	inner := filepath.Join(outer, "data")
	require.NoError(t, os.Mkdir(inner, 0o755))
	spec := &api.TaskSpec{Mounts: []*api.Mount{
		{Type: api.MountVolume, Source: "db", Target: outer},
		{Type: api.MountVolume, Source: "kept", Target: inner, FromImage: true},
	}}
	check := func(volume string, unmounted ...string) error {
		return checkImageVolumes(&api.BackupRun{}, spec, volume, unmounted, os.Getpid())
	}
	require.NoError(t, check("db"), "it is unused")
	require.NoError(t, os.WriteFile(filepath.Join(inner, "table"), []byte("rows"), 0o644))
	require.ErrorContains(t, check("db"), `hides volume "db", so the data there isn't in that volume`)
	require.NoError(t, check("kept"))

	spec.Mounts[1].FromImage = false
	require.NoError(t, check("db"), "the operator has chosen that mount")
	spec.Mounts = spec.Mounts[:1]
	require.ErrorContains(t, check("db", inner), "is deleted with each task")
}
