package scratch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
)

// silent is a runtime that reports no end of a task, and answers Inspect with err.
type silent struct {
	Runtime
	err error
}

func (silent) Wait(ctx context.Context, _ string) (task.Observed, error) {
	<-ctx.Done()
	return task.Observed{}, ctx.Err()
}

func (s silent) Inspect(context.Context, string) (task.Observed, error) {
	return task.Observed{Phase: task.Running}, s.err
}

func (silent) Logs(context.Context, string, task.LogOptions, func(task.Line) error) error { return nil }

func TestASilentRuntimeRefutesNoBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wait := func(inspect error) error {
			return (&Task{runtime: silent{err: inspect}, t: &task.Task{}}).Wait(t.Context(), time.Minute)
		}
		require.ErrorAs(t, wait(nil), new(Failure), "it is seen to run beyond its timeout")
		err := wait(errors.New("no answer"))
		require.ErrorContains(t, err, "no answer")
		require.NotErrorAs(t, err, new(Failure))
	})
}
