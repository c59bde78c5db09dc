package space

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheDiskOfVolumesIsWatchedWithoutTasks(t *testing.T) {
	volumes := t.TempDir()
	m := New(Config{
		Dir: t.TempDir(), VolumeFolder: func() string { return volumes }, Logger: slog.New(slog.DiscardHandler),
	})
	for fileSystem, want := range map[string]bool{"ext4": true, "nfs4": false} {
		m.locateVolumeFolder(func() (mountTable, error) {
			return mountTable{{MountPoint: volumes, FSType: fileSystem}}, nil
		})
		isWatched := slices.ContainsFunc(settle(t, m), func(d Disk) bool { return d.Path == volumes })
		require.Equal(t, want, isWatched, fileSystem)
	}
}
