package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/datadir"
)

// A slow Docker can use up the time that an engine has for its cleanup, and only then does the engine shut down.
func TestWaitOutlastsTheCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		folder, err := datadir.Open(dir)
		require.NoError(t, err)
		time.AfterFunc(cleanUpTimeout+30*time.Second, func() { folder.Close() })
		require.NoError(t, WaitDaemonExit(t.Context(), dir))
	})
}

func TestWaitForADaemonThatNeverExits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		folder, err := datadir.Open(dir)
		require.NoError(t, err)
		defer folder.Close()
		require.EqualError(t, WaitDaemonExit(t.Context(), dir),
			"the cluster's process has not exited after 2m0s: its log is "+dir+"/engine.log")

		interrupted, interrupt := context.WithCancel(t.Context())
		interrupt()
		require.ErrorIs(t, WaitDaemonExit(interrupted, dir), context.Canceled)
	})
}
