package wait

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/internal/wake"
)

// counter returns a poll that observes 1, 2 and so on, and takes some time for each.
func counter(delay time.Duration) Source[int] {
	n := 0
	return Poll(time.Minute, func(ctx context.Context) int {
		wake.Sleep(ctx, delay)
		n++
		return n
	})
}

// flaky returns a stream that fails with a code, except that every so many attempts first observe the next number.
func flaky(code connect.Code, every int) Source[int] {
	attempts := 0
	return reconnecting(func(_ context.Context, emit func(int) bool) error {
		if attempts%every == 0 {
			emit(attempts/every + 1)
		}
		attempts++
		return connect.NewError(code, errLost)
	})
}

var errLost = errors.New("lost")

func isThree(n int) bool { return n == 3 }

func TestAPauseExtendsTheTimeout(t *testing.T) {
	for pausedAt, want := range map[int]error{0: ErrTimeout, 1: nil, 2: nil} {
		synctest.Test(t, func(t *testing.T) {
			_, err := Until(t.Context(), Config[int]{
				Source: counter(0), Goal: isThree, Timeout: 90 * time.Second,
				IsPaused: func(n int, _ time.Time) bool { return n == pausedAt },
			})
			require.ErrorIs(t, err, want, "paused at %d", pausedAt)
		})
	}
}

func TestHowAWaitEnds(t *testing.T) {
	for name, c := range map[string]struct {
		source    Source[int]
		timeout   time.Duration
		interrupt time.Duration
		last      int
		err       error
	}{
		"goal":          {source: counter(0), last: 3},
		"timeout":       {source: counter(0), timeout: 90 * time.Second, last: 2, err: ErrTimeout},
		"short timeout": {source: counter(time.Second), timeout: 1, last: 1, err: ErrTimeout},
		"no answer":     {source: counter(time.Hour), timeout: 1, err: ErrTimeout},
		"interrupt":     {source: counter(time.Hour), interrupt: 90 * time.Minute, last: 1, err: context.Canceled},
		"end":           {source: func(context.Context, func(int) bool) error { return nil }, err: ErrEnded},
		"short outages": {source: flaky(connect.CodeUnavailable, 90), last: 3},
		"long outage":   {source: flaky(connect.CodeUnavailable, 200), last: 1, err: errLost},
		"refusal":       {source: flaky(connect.CodePermissionDenied, 1), last: 1, err: errLost},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				if c.interrupt > 0 {
					time.AfterFunc(c.interrupt, interrupt)
				}
				shown := 0
				last, err := Until(ctx, Config[int]{
					Source: c.source, Goal: isThree, Timeout: c.timeout, Show: func(int) { shown++ },
				})
				require.ErrorIs(t, err, c.err)
				require.Equal(t, c.last, last)
				require.Equal(t, c.last, shown)
			})
		})
	}
}

func TestTimeAloneCanMeetAGoal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var refreshed []int
		_, err := Until(t.Context(), Config[int]{
			Source: counter(0), Goal: isThree,
			Judge:   func(n int, now time.Time) int { return n + int(now.Sub(start).Seconds()) },
			Refresh: func(n int) { refreshed = append(refreshed, n) },
		})
		require.NoError(t, err)
		require.Equal(t, []int{2, 3}, refreshed)
	})
}

func TestNoRequestFollowsTheGoal(t *testing.T) {
	requests := 0
	require.NoError(t, For(t.Context(), 0, 0, func(context.Context) bool {
		requests++
		return isThree(requests)
	}))
	require.Equal(t, 3, requests)
}

func TestAPollOfTheClusterOutlastsAnElectionButNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pollWithOutage := func(outage time.Duration) error {
			backAt := time.Now().Add(outage)
			source := PollCluster(time.Second, func(context.Context) (int, error) {
				if time.Now().Before(backAt) {
					return 0, connect.NewError(connect.CodeUnavailable, errLost)
				}
				return 3, nil
			})
			_, err := Until(t.Context(), Config[int]{Source: source, Goal: isThree})
			return err
		}
		require.NoError(t, pollWithOutage(ReconnectTimeout/2))
		require.ErrorIs(t, pollWithOutage(time.Hour), errLost)
	})
}
