package localcopy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/agent/backup/freeze"
	"orch/engine/api"
)

// Freezer freezes the tasks that may write to a volume. It is implemented by worker.Worker.
type Freezer interface {
	FreezeWriters(ctx context.Context, row *api.Volume, maxPause time.Duration) (*freeze.Pause, error)
}

// Taker makes local copies of volumes whose tasks are running.
type Taker struct{ Worker Freezer }

// Taken describes a local copy.
type Taken struct {
	At          time.Time     // it has all that was written before
	Paused      time.Duration // how long tasks were frozen, including freezing and thawing them
	Size, Files uint64
}

// Take makes c.To equal to a row's folder c.From at one moment. It runs Warm, and freezes all tasks that may write to
// the row for the last pass, for at most maxPause.
func (t Taker) Take(ctx context.Context, row *api.Volume, c Copy, maxPause time.Duration) (Taken, error) {
	taken, err := t.take(ctx, row, c, maxPause)
	if errors.As(err, new(*freeze.ExpiredError)) {
		advice := "try again when the tasks write less"
		if c.store != nil {
			advice = `raise max_pause, or use consistency = "stop" or dump(...)`
		}
		err = fmt.Errorf("%w, before the last changes were copied: %s", err, advice)
	}
	if err != nil {
		return Taken{}, fmt.Errorf("cannot take a snapshot of volume %s: %w", row.Id, err)
	}
	return taken, nil
}

func (t Taker) take(ctx context.Context, row *api.Volume, c Copy, maxPause time.Duration) (taken Taken, err error) {
	if err := c.Warm(ctx); err != nil {
		return taken, err
	}
	pass, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The tasks are only frozen once the child process has started, so that its start doesn't prolong the pause.
	var pause *freeze.Pause
	stats, err := c.run(pass, job{Kind: last}, func() (err error) {
		if pause, err = t.Worker.FreezeWriters(ctx, row, maxPause); err == nil {
			taken.At = time.Now()
			context.AfterFunc(pause.Context(), func() { cancel(context.Cause(pause.Context())) })
		}
		return err
	})
	if pause != nil {
		paused, thawErr := pause.Thaw()
		taken.Paused = paused
		if thawErr != nil { // It voids a pass that has succeeded, and explains one that has failed.
			err = thawErr
		}
	}
	if err != nil {
		return taken, err
	}
	taken.Size, taken.Files = stats.Size, stats.Files
	return taken, c.complete(ctx)
}
