package restic

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyReading(t *testing.T) {
	args, err := onlyReading([]string{"restore", "id"})
	require.NoError(t, err)
	require.Equal(t, []string{"--no-lock", "restore", "id"}, args)
	r := At(t.TempDir(), NewKey(), ProbePath, Access{})
	r.ReadOnly = true
	for _, command := range []string{"init", "backup", "forget", "prune", "unlock", "unknown"} {
		_, err := r.run(t.Context(), call{args: []string{"--no-lock", command, "list"}})
		require.ErrorIs(t, err, ErrReadOnly, command)
	}
}

func TestAKeyFileIsOnlyReplacedByItsOwnTarget(t *testing.T) {
	path, key := filepath.Join(t.TempDir(), "key"), NewKey()
	write := func(cluster, target, url string) error {
		return KeyFile{ClusterID: cluster, Target: target, URL: url, Key: key}.Write(path)
	}
	require.NoError(t, write("prod", "nas", "/a"))
	require.NoError(t, write("prod", "nas", "/b"))
	require.ErrorContains(t, write("staging", "nas", "/b"), "of another cluster")
	require.ErrorContains(t, write("prod", "disk", "/c"), `of target "nas"`)
}
