package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/datadir"
)

// A slow Docker delays an engine's cleanup, and only then does the engine shut down.
func TestWaitForASlowCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		folder, err := datadir.Open(dir)
		require.NoError(t, err)
		time.AfterFunc(90*time.Second, func() { folder.Close() })
		require.NoError(t, WaitDaemonExit(t.Context(), dir))
	})
}

func TestWaitForADaemonThatNeverExits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		folder, err := datadir.Open(dir)
		require.NoError(t, err)
		defer folder.Close()
		began := time.Now()
		require.ErrorContains(t, WaitDaemonExit(t.Context(), dir), "its log is "+dir+"/engine.log")
		require.Less(t, time.Since(began), cleanUpTimeout, "an engine that gives up would look finished")

		interrupted, interrupt := context.WithCancel(t.Context())
		interrupt()
		require.ErrorIs(t, WaitDaemonExit(interrupted, dir), context.Canceled)
	})
}
