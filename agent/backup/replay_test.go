package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/internal/restic/restictest"
)

// replaying returns an order to replay a backup with a script.
func (h *host) replaying(b *api.Backup, script string) *api.BackupOrder {
	o := h.reading(api.RunRestore, b, "")
	o.Run.Replay = &api.Replay{History: o.Run.Subject}
	o.Loader = nil
	o.Job = scratchTask(script)
	return o
}

func TestAReplayOnlyCountsWithItsResult(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.check(os.WriteFile(filepath.Join(h.data, api.ReplayResultFile), []byte("stale 1"), 0o600))
	b := h.backUp(&api.BackupSpec{Consistency: api.ConsistencyLive})
	for i, c := range []struct{ script, reason string }{
		{"true", "didn't write .orch-replayed"},
		{"echo a 7 >.orch-replayed; echo a gap; exit 3", "exited with code 3; last output: a gap"},
		{"echo a soon >.orch-replayed", `the line "ID TIME"`},
		{"echo a 7 >other; ln -s other .orch-replayed", "isn't a plain file"},
	} {
		o := h.replaying(b, c.script)
		h.expect(o, uint64(i+1))
		h.fails(o, c.reason)
		require.False(t, h.result(o).Unreadable)
	}
}

func TestAnInterruptedReplayStartsOver(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	b := h.backUp(&api.BackupSpec{Consistency: api.ConsistencyLive})
	o := h.replaying(b, "mv file half; exec sleep 600")
	folder := h.expect(o, 1)
	h.order(o)
	h.until("the job runs", func() bool { return isThere(filepath.Join(folder, "half")) })

	h.restart()
	o.Job = scratchTask("mv file rows && echo first 1700000000000001 >.orch-replayed")
	replayed := h.succeeds(o).Replayed
	require.Equal(t, "first", replayed.Id)
	require.EqualValues(t, 1700000000000001, replayed.To.AsTime().UnixMicro())
	left, _ := filepath.Glob(filepath.Join(folder, "*"))
	require.Equal(t, []string{filepath.Join(folder, "rows")}, left)
	require.FileExists(t, filepath.Join(h.data, "file"))
}

func TestACaptureDoesNotWaitForItsTurn(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	for range maxConcurrentRuns {
		h.node.turns <- struct{}{}
	}
	o := h.newOrder(&api.BackupSpec{Consistency: api.ConsistencyLive})
	o.Run.Replay = &api.Replay{Captures: true}
	h.succeeds(o)
}
