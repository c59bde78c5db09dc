package freeze

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
)

// slow is a runtime with one task, which it freezes after a delay even if the caller has left, as Docker does.
type slow struct {
	name   string
	delay  time.Duration
	err    error
	frozen atomic.Bool
}

func (s *slow) Name() string                                           { return s.name }
func (s *slow) Inspect(context.Context, string) (task.Observed, error) { return task.Observed{}, nil }
func (s *slow) Thaw(context.Context, string) (bool, error)             { return s.frozen.Swap(false), nil }

func (s *slow) Freeze(context.Context, string) error {
	time.Sleep(s.delay)
	s.frozen.Store(true)
	return s.err
}

func freezeBoth(t *testing.T, a, b *slow, over func()) error {
	f := New([]Runtime{a, b}, nil, slog.New(slog.DiscardHandler))
	_, err := f.Freeze(t.Context(), []Task{{a.name, "1"}, {b.name, "2"}}, time.Second, over)
	return err
}

func TestARuntimeThatHangsKeepsNoTaskFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quick, hung, over := &slow{name: "quick"}, &slow{name: "hung", delay: time.Hour}, make(chan struct{})
		err := freezeBoth(t, quick, hung, func() { close(over) })
		require.ErrorContains(t, err, "max_pause (1s)")
		require.ErrorContains(t, err, "orch keeps trying")
		require.False(t, quick.frozen.Load())
		<-over
		require.False(t, hung.frozen.Load())
	})
}

func TestWhatOthersHavePausedIsNotThawed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := &slow{name: "ours"}, &slow{name: "theirs", err: task.ErrPaused}
		require.ErrorContains(t, freezeBoth(t, ours, theirs, func() {}), task.ErrPaused.Error())
		require.False(t, ours.frozen.Load())
		require.True(t, theirs.frozen.Load())
	})
}
