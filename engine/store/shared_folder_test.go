package store

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The folder of snapshots may hold a user's files, even under a date that looks like a snapshot's name.
func TestFilesOfOthersAreNoSnapshots(t *testing.T) {
	dir := t.TempDir()
	const own = "2-17-1767323045000"
	others := []string{"snapshots/2026-01-02/disk.img", "snapshots/monday.img"}
	for _, name := range append(others, "raft.db", "snapshots/"+own+"/state.bin") {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	all, err := listSnapshots(dir)
	require.NoError(t, err)
	require.Len(t, all, 1)

	aside, err := SetAside(dir)
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(aside, own, "state.bin"))
	for _, name := range others {
		require.FileExists(t, filepath.Join(dir, name))
	}
}
