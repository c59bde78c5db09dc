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
	var farthest int64
	var idle time.Duration
	failures, pause, active := 0, p.pace.firstPause, time.Now()
	for {
		err := attempt(ctx, func(position int64) {
			if active = time.Now(); position > farthest {
				farthest, idle, failures, pause = position, 0, 0, p.pace.firstPause
			}
		})
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !isTransient(err):
			return err
		}
		if failures, idle = failures+1, idle+time.Since(active); failures > 1 && idle >= p.pace.patience {
			return fmt.Errorf("gave up after %s without progress: %s; run the command again to continue the push",
				idle.Round(time.Second), clients.Explain(err))
		}
		p.display.retrying(clients.Explain(err))
		wait := pause/2 + rand.N(pause/2)
		if !wake.Sleep(ctx, wait) {
			return ctx.Err()
		}
		idle, pause, active = idle+wait, min(2*pause, p.pace.longestPause), time.Now()
	}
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
