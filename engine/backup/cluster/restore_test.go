package cluster_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/backup/cluster"
	"orch/engine/backup/cluster/restore"
	"orch/engine/membership/datadir"
	"orch/internal/testneed"
)

func TestLayersAreRestoredToADiskOfTheirOwn(t *testing.T) {
	disk, err := os.MkdirTemp("/dev/shm", "orch-test-")
	testneed.That(t, "a tmpfs at /dev/shm", err)
	defer os.RemoveAll(disk)
	key := cluster.BackUpALayer(t)
	f, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, os.Symlink(disk, filepath.Join(f.Dir, datadir.Layers)))
	for range 2 { // this bare state fails the last step, so the second restore follows an interrupted one
		err := restore.FromTarget(t.Context(), f, key, time.Time{}, "", restore.Host{Node: "n"})
		require.NoError(t, os.Remove(filepath.Join(disk, "layer")), err)
		require.NoDirExists(t, cluster.WorkDir(disk))
	}
}
