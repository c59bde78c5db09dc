package worker_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

// Console prints a line, and runs until ctx ends.
func (f *fake) Console(ctx context.Context, t *task.Task, c *task.Command, started func(task.Observed)) (int, error) {
	seen, err := f.Start(ctx, t)
	if err != nil {
		return -1, err
	}
	started(seen)
	_, _ = io.WriteString(c.Stdout, "hello\n")
	<-ctx.Done()
	return -1, ctx.Err()
}

const consoleID = "web/app+console#1"

func isConsole(a *api.Assignment) { a.Console = true }

func TestAConsoleIsRemoved(t *testing.T) {
	for want, end := range map[string]func(r *rig, hangUp func()){
		"context canceled":     func(_ *rig, hangUp func()) { hangUp() },
		"its node is stopping": func(r *rig, _ func()) { r.end() },
		"was cut off":          func(r *rig, _ func()) { r.assign(true) },
		"the task ended: why": func(r *rig, _ func()) {
			r.assign(false, as(consoleID, func(a *api.Assignment) { a.Desired, a.StopReason = stop, "why" }))
		},
	} {
		bubble(t, func(r *rig) {
			ctx, hangUp := context.WithCancel(r.Context())
			defer hangUp()
			unread, output := io.Pipe()
			defer unread.Close()
			result := make(chan error)
			go func() {
				_, err := r.w.Console(ctx, consoleID, &task.Command{Stdout: output})
				result <- err
			}()
			r.settle(time.Second) // the tunnel overtakes the assignment
			r.assign(true, as(consoleID, isConsole))
			r.settle(time.Hour)
			require.Equal(r.T, up, r.known[consoleID].State)
			require.False(r.T, r.known[consoleID].Ready)
			require.Empty(r.T, r.w.Wanted("web", "app"), "a backup would run its commands in it")
			end(r, hangUp)
			require.ErrorContains(r.T, <-result, want)
			r.settle(0)
			require.Empty(r.T, r.rt.things)
		})
	}
}

func TestAConsoleWithoutATunnelNeverStarts(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(consoleID, isConsole))
		r.settle(time.Minute)
		require.Equal(r.T, stopped, r.known[consoleID].State)
		require.Nil(r.T, r.rt.started)
	})
}

func TestAConsoleIsNotAdopted(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(consoleID)) // it outlives its agent, as if that was killed
		_, err := r.w.Console(r.Context(), consoleID, &task.Command{})
		require.ErrorContains(r.T, err, "need a newer orch")
		r.begin()
		r.assign(true, as(consoleID, isConsole, wasUp))
		require.Equal(r.T, stopped, r.known[consoleID].State)
		require.Empty(r.T, r.rt.things)
	})
}
