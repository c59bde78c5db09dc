package push

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/internal/wake"
)

// pace holds the timeouts of a push.
type pace struct {
	firstPause, longestPause time.Duration // between attempts
	patience                 time.Duration // how long attempts may fail without getting further
	stall                    time.Duration // how long an engine may take to accept one chunk, or to sync a layer
}

var usualPace = pace{
	firstPause: 250 * time.Millisecond, longestPause: 4 * time.Second, patience: time.Minute, stall: 2 * time.Minute,
}

var errStalled = errors.New("the engine has stopped accepting the layer")

// watch returns a timer that cancels an upload unless it is reset in time.
func (p pace) watch(cancel context.CancelCauseFunc) *time.Timer {
	return time.AfterFunc(p.stall, func() { cancel(errStalled) })
}

// persist repeats a step until it succeeds, fails for good, or has not got further for a while. An attempt calls
// reached with its position whenever that moves. The time that it takes to get back to an earlier position doesn't
// count, since an upload starts over at another engine.
func (p *pusher) persist(ctx context.Context, attempt func(ctx context.Context, reached func(int64)) error) error {
	b := &backoff{pace: p.pace, pause: p.pace.firstPause, active: time.Now()}
	for {
		err := attempt(ctx, b.recordPosition)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !isTransient(err):
			return err
		}
		b.recordFailure()
		if b.isExhausted() {
			return fmt.Errorf("gave up after %s without progress: %s; run the command again to continue the push",
				b.idle.Round(time.Second), clients.Explain(err))
		}
		p.display.retrying(clients.Explain(err))
		if !b.sleep(ctx) {
			return ctx.Err()
		}
	}
}

// backoff tracks the attempts at one step. It starts over whenever one gets further than all before it.
type backoff struct {
	pace     pace
	farthest int64 // the highest position of any attempt
	failures int
	idle     time.Duration // spent in pauses, and in attempts after their last move
	pause    time.Duration // the upper limit of the next one
	active   time.Time     // when the current attempt began, or last moved
}

func (b *backoff) recordPosition(position int64) {
	b.active = time.Now()
	if position > b.farthest {
		b.farthest = position
		b.failures = 0
		b.idle = 0
		b.pause = b.pace.firstPause
	}
}

func (b *backoff) recordFailure() {
	b.failures++
	b.idle += time.Since(b.active)
}

// isExhausted reports whether to give up. There is always one retry, because a single stall outlasts the patience.
func (b *backoff) isExhausted() bool { return b.failures > 1 && b.idle >= b.pace.patience }

// sleep pauses before the next attempt. It returns false if ctx ends first.
func (b *backoff) sleep(ctx context.Context) bool {
	wait := b.pause/2 + rand.N(b.pause/2)
	if !wake.Sleep(ctx, wait) {
		return false
	}
	b.idle += wait
	b.pause = min(2*b.pause, b.pace.longestPause)
	b.active = time.Now()
	return true
}

// isTransient reports whether another attempt may succeed. Every step of a push can safely be repeated.
func isTransient(err error) bool {
	c, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return errors.Is(err, errStalled)
	}
	switch c.Code() {
	case connect.CodeUnavailable, connect.CodeAborted, connect.CodeCanceled, connect.CodeDeadlineExceeded:
		return true
	case connect.CodeUnknown, connect.CodeInternal, connect.CodeInvalidArgument:
		if !connect.IsWireError(err) { // the RPC library's codes for a stream that breaks off
			return true
		}
	}
	return apiconnect.ReasonOf(err) == api.ReasonAgain
}
