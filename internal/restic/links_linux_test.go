package restic

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

func TestNoLinkLeadsOutOfAnUntrustedFolder(t *testing.T) {
	testneed.Root(t)
	volume, host := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(host, "key"), nil, 0o600))
	view, err := openWithoutLinks(volume)
	require.NoError(t, err)
	defer view.Close()
	require.NoError(t, os.Symlink(host, filepath.Join(volume, "folder")))

	_, err = os.ReadFile(view.Name() + "/folder/key")
	require.ErrorIs(t, err, syscall.ELOOP)
	target, err := os.Readlink(view.Name() + "/folder")
	require.NoError(t, err)
	require.Equal(t, host, target)
}
