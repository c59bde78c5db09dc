package worker_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func timeLeft(d time.Duration) func(*api.Assignment) {
	return func(a *api.Assignment) { a.Mode, a.TimeLeft = api.ModeJob, durationpb.New(d) }
}

func TestTimeoutNeedsNoEngine(t *testing.T) {
	bubble(t, func(r *rig) {
		minute := timeLeft(time.Minute)
		r.assign(true, as("slow", minute), as("quick", minute), as("canceled", minute), as("server"),
			as("late", timeLeft(-time.Minute)))
		r.rt.exit("quick", 0)
		r.assign(false, as("canceled", func(a *api.Assignment) { a.Desired = stop })) // and never drained
		r.settle(time.Minute)
		r.want("slow", up, true, "")
		r.settle(5 * time.Second)
		r.want("slow", failed, false, "timeout")
		r.want("quick", complete, false, "exited with code 0")
		r.want("canceled", stopped, false, "")
		r.want("server", up, true, "")
		r.want("late", failed, false, "timeout")
		require.Equal(r, 1, r.rt.done("stop", "slow"))
		require.Zero(r, r.rt.done("start", "late"))
	})
}

func TestTimeoutOutlastsTheAgent(t *testing.T) {
	dir := t.TempDir()
	bubble(t, func(r *rig) {
		r.deadlineDir = dir
		r.begin()
		r.assign(true, as("s/a.1#1", timeLeft(time.Minute)), as("quick", timeLeft(time.Hour)), as("server"))
		r.rt.exit("quick", 0)
		r.settle(30 * time.Second)
		r.begin() // no engine answers
		r.settle(30 * time.Second)
		require.Zero(r, r.rt.done("stop", "s/a.1#1"))
		r.settle(5 * time.Second)
		require.Equal(r, 1, r.rt.done("stop", "s/a.1#1"))
		require.Zero(r, r.rt.done("stop", "server"))
		left, err := os.ReadDir(dir)
		require.NoError(r, err)
		require.Empty(r, left)
	})
}

func TestTimeoutSparesALaterTaskWithTheSameID(t *testing.T) {
	dir := t.TempDir()
	bubble(t, func(r *rig) {
		r.deadlineDir = dir
		r.begin()
		r.assign(true, as("a", timeLeft(time.Minute)))
		r.begin()
		r.assign(true)
		r.assign(false, as("a"))
		r.begin()
		r.settle(time.Hour)
		require.Equal(r, 2, r.rt.done("start", "a"))
		require.Equal(r, 1, r.rt.done("stop", "a"))
	})
}
