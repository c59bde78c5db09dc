package datadir_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/datadir"
)

// On a busy machine, a process may be suspended in the middle of InUse. That doesn't make it the folder's user.
func TestLockOutwaitsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f, err := os.Create(filepath.Join(dir, "lock"))
		require.NoError(t, err)
		require.NoError(t, syscall.Flock(int(f.Fd()), syscall.LOCK_SH))
		time.AfterFunc(3*time.Second, func() { f.Close() })
		unlock, err := datadir.Lock(dir)
		require.NoError(t, err)
		unlock()
	})
}
