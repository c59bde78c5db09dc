package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"orch/agent/volume/copyjob"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// firstPause and maxPause bound the pause between attempts. The first is short, as tasks may be stopped meanwhile.
	firstPause = 20 * time.Millisecond
	maxPause   = time.Second
	// stallTimeout is how long the first attempt may make no progress. It doubles with each attempt that stalls, up to
	// maxStallTimeout, as a slow disk may take long to sync a large file.
	stallTimeout    = 15 * time.Second
	maxStallTimeout = 16 * time.Minute
	// checkTimeout is how long attempts of the step check may fail before it does. Nothing is lost by that yet, and the
	// operator learns the reason.
	checkTimeout = 30 * time.Second
)

// transient is an error that another attempt may not have.
type transient struct{ error }

func (t transient) Unwrap() error        { return t.error }
func (t transient) Is(target error) bool { return target == copyjob.ErrTransient }

func isTransient(err error) bool { return errors.Is(err, copyjob.ErrTransient) }

var errStalled = errors.New("no progress")

// retry calls attempt until it returns anything but a transient error, or ctx ends. An attempt is canceled unless it
// keeps calling alive.
func (n *Node) retry(ctx context.Context, r *row, attempt func(ctx context.Context, alive func()) error) error {
	pause := firstPause
	timeout := stallTimeout
	var logged string // the last error, so that it isn't logged for each attempt
	var failingSince time.Time
	for {
		r.started = time.Now()
		stalled, err := attemptUntilStalled(ctx, timeout, attempt)
		if stalled {
			err = transient{fmt.Errorf("the transfer from node %s made no progress for %s", r.NodeName, timeout)}
			timeout = min(2*timeout, maxStallTimeout)
		}
		if !isTransient(err) || ctx.Err() != nil {
			return err
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		}
		if r.Operation.Step == api.VolumeCheck && time.Since(failingSince) >= checkTimeout {
			return err
		}
		n.cfg.Keeper.Progress(r.work("", err))
		if err.Error() != logged {
			logged = err.Error()
			n.cfg.Logger.Warn("cannot copy a volume; retrying", "volume", r.Id, "step", r.Operation.Step, "error", err)
		}
		if !wake.Sleep(ctx, pause) {
			return err
		}
		pause = min(2*pause, maxPause)
	}
}

// attemptUntilStalled cancels an attempt that doesn't call alive within timeout, and reports whether that failed it.
func attemptUntilStalled(
	ctx context.Context, timeout time.Duration, attempt func(ctx context.Context, alive func()) error,
) (stalled bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(errStalled) })
	err = attempt(ctx, func() { timer.Reset(timeout) })
	timer.Stop()
	cancel(nil)
	return err != nil && context.Cause(ctx) == errStalled, err
}

// watched is a connection that calls alive whenever data arrives.
type watched struct {
	io.ReadWriteCloser
	alive func()
}

func (w watched) Read(p []byte) (int, error) {
	n, err := w.ReadWriteCloser.Read(p)
	if n > 0 {
		w.alive()
	}
	return n, err
}
