// Package wait is the one loop in which commands wait. A command supplies a source of observations, which is a Stream
// or a Poll, and a goal. The loop handles the timeout, interrupts and lost connections, and says when to show progress.
// The command words the result, because only it knows what continues in the cluster.
package wait

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// FirstStatusTimeout is how long a shorter timeout waits for the first observation, without which it has no result.
	FirstStatusTimeout = 15 * time.Second
	// Once is the timeout of a wait that gives up after its first observation.
	Once = time.Nanosecond

	refreshInterval = time.Second
)

var (
	// ErrTimeout means that the goal wasn't reached in time.
	ErrTimeout = errors.New("it timed out")
	// ErrEnded means that a stream has ended before the goal was reached, as when its subject was removed.
	ErrEnded = errors.New("the cluster has stopped reporting on it")
)

// Config describes a wait. Only Source and Goal are required. Its other functions run on the caller's goroutine.
type Config[T any] struct {
	Source Source[T]
	// Goal reports whether an observation ends the wait, be it as a success or as a failure. It has no side effects.
	Goal func(T) bool
	// Timeout limits the wait; 0: no limit.
	Timeout time.Duration
	// IsPaused reports whether the timeout stands still for now. It gets the newest observation, at least each second.
	IsPaused func(T, time.Time) bool
	// Judge replaces an observation before anything else sees it. Its result may depend on the time, so it is applied
	// to the newest observation again each second.
	Judge func(T, time.Time) T
	// Show prints the progress. It gets every observation, including the last one.
	Show func(T)
	// Refresh gets the newest observation each second, for progress that shows times.
	Refresh func(T)
}

// Until waits until an observation meets the goal. Otherwise it returns ErrTimeout, ErrEnded, the error of ctx after an
// interrupt, or the error of the source. In every case, last is the newest observation, or zero if there was none.
func Until[T any](ctx context.Context, c Config[T]) (last T, err error) {
	c.setDefaults()
	feed := startFeed(ctx, c.Source)
	defer feed.stop()

	clock := countdown{deadline: time.Now().Add(c.Timeout)}
	var expired <-chan time.Time
	if c.Timeout > 0 {
		expired = time.After(max(c.Timeout, FirstStatusTimeout))
	}
	var refresh <-chan time.Time // nil until the first observation
	var observed T
	for {
		select {
		case <-expired:
			return last, ErrTimeout
		case err := <-feed.ended:
			return last, whyEnded(ctx, err)
		case <-refresh:
			last = c.Judge(observed, time.Now())
			c.Refresh(last)
			if c.Goal(last) {
				return last, nil
			}
		case observed = <-feed.observations:
			last = c.Judge(observed, time.Now())
			c.Show(last)
			if c.Goal(last) {
				return last, nil
			}
			if refresh == nil {
				refresh = time.Tick(refreshInterval)
			}
			feed.resume <- struct{}{}
		}
		if c.Timeout > 0 { // with something to report, the real timeout applies
			now := time.Now()
			expired = clock.update(c.IsPaused(last, now), now)
		}
	}
}

// countdown is a timeout that can be paused.
type countdown struct {
	deadline time.Time
	pausedAt time.Time // zero: it is running
}

// update pauses or resumes the countdown. It returns the channel that signals its end, which is nil during a pause.
func (c *countdown) update(isPaused bool, now time.Time) <-chan time.Time {
	if !c.pausedAt.IsZero() {
		c.deadline = c.deadline.Add(now.Sub(c.pausedAt))
		c.pausedAt = time.Time{}
	}
	if isPaused {
		c.pausedAt = now
		return nil
	}
	return time.After(c.deadline.Sub(now))
}

// For is Until for a condition that is polled, and has no progress to show.
func For(ctx context.Context, timeout, interval time.Duration, isMet func(context.Context) bool) error {
	_, err := Until(ctx, Config[bool]{
		Source:  Poll(interval, isMet),
		Goal:    func(isMet bool) bool { return isMet },
		Timeout: timeout,
	})
	return err
}

// Remaining returns what is left of a timeout (0: none) that several waits share since a time.
func Remaining(timeout time.Duration, since time.Time) time.Duration {
	if timeout <= 0 {
		return 0
	}
	return max(timeout-time.Since(since), Once)
}

// AtMost returns the shorter of a timeout (0: none) and a limit.
func AtMost(timeout, limit time.Duration) time.Duration {
	if timeout <= 0 {
		return limit
	}
	return min(timeout, limit)
}

func (c *Config[T]) setDefaults() {
	if c.Judge == nil {
		c.Judge = func(observed T, _ time.Time) T { return observed }
	}
	if c.IsPaused == nil {
		c.IsPaused = func(T, time.Time) bool { return false }
	}
	if c.Show == nil {
		c.Show = func(T) {}
	}
	if c.Refresh == nil {
		c.Refresh = func(T) {}
	}
}

// whyEnded returns the error of a wait whose source has returned err.
func whyEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err() // the source's error is only a result of that
	}
	if err == nil {
		return ErrEnded
	}
	return err
}

// feed is a source that runs in the background. After each observation, it pauses until it is resumed, so that no
// request follows the one that has met the goal.
type feed[T any] struct {
	observations chan T
	resume       chan struct{}
	ended        chan error

	cancel context.CancelFunc
	work   sync.WaitGroup
}

func startFeed[T any](ctx context.Context, source Source[T]) *feed[T] {
	f := &feed[T]{observations: make(chan T), resume: make(chan struct{}, 1), ended: make(chan error, 1)}
	ctx, f.cancel = context.WithCancel(ctx)
	emit := func(observed T) bool { return f.emit(ctx, observed) }
	f.work.Go(func() { f.ended <- source(ctx, emit) })
	return f
}

func (f *feed[T]) emit(ctx context.Context, observed T) (wantsMore bool) {
	if ctx.Err() != nil {
		return false // a cancelled request says nothing about the cluster
	}
	select {
	case f.observations <- observed:
	case <-ctx.Done():
		return false
	}
	select {
	case <-f.resume:
		return true
	case <-ctx.Done():
		return false
	}
}

func (f *feed[T]) stop() {
	f.cancel()
	f.work.Wait()
}
