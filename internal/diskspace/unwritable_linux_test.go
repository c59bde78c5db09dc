package diskspace

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/internal/testneed"
)

func TestUnwritable(t *testing.T) {
	disk, view := t.TempDir(), t.TempDir()
	require.NoError(t, Unwritable(t.Context(), disk))
	require.NoError(t, Unwritable(t.Context(), disk+"/absent"), "that proves nothing")

	testneed.Machine(t, "the right to mount", unix.Mount("disk", disk, "tmpfs", 0, "") == nil)
	defer unix.Unmount(disk, 0)
	require.NoError(t, unix.Mount(disk, view, "", unix.MS_BIND, ""))
	defer unix.Unmount(view, 0)
	require.NoError(t, unix.Mount("", view, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	require.NoError(t, Unwritable(t.Context(), view), "others can write to it")

	require.NoError(t, unix.Mount("", disk, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	require.EqualError(t, Unwritable(t.Context(), disk),
		"the disk of "+disk+" takes no writes: read-only file system")
}
