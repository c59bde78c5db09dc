package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/state"
)

func TestSnapshotDue(t *testing.T) {
	const million = 1_000_000
	for name, c := range map[string]struct {
		grown          int64
		tasks          int
		calm           time.Duration
		releasing, due bool
	}{
		"a short log":                {1 << 20, 0, time.Hour, false, false},
		"a busy log":                 {100 << 20, million, 0, false, false},
		"as large as the snapshot":   {400 << 20, million, 0, true, true},
		"a calm log":                 {100 << 20, million, calmFor, false, true},
		"between passes of a deploy": {100 << 20, million, 2 * calmFor, true, false},
		"a release that waits":       {100 << 20, million, calmInRelease, true, true},
	} {
		require.Equal(t, c.due, snapshotDue(c.grown, c.tasks, c.calm, c.releasing), name)
	}
}

func TestASnapshotWaitsForTheReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{state: state.New(), lastCommandBeforeRemoval: 1}
		s.growth.bytes.Store(2 * compactAfter)
		time.AfterFunc(time.Minute, func() { s.replayed.Store(true) })
		require.True(t, s.awaitSnapshotDue())
		require.True(t, s.Replayed())
	})
}
