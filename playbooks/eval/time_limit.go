package eval

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"orch/internal/wake"
)

// maxStall is how much longer than its time limit an evaluation may take if it doesn't compute meanwhile.
const maxStall = 30 * time.Second

// noStall is the patience with an evaluation that can wait for nothing but a processor.
const noStall time.Duration = math.MaxInt64

// These are the causes with which a timeLimit ends a context. Only the first one is the script's fault.
var (
	errTooLong = errors.New("too long")
	errStalled = errors.New("the machine is overloaded, or a disk doesn't respond")
)

// timeLimit limits how long a process computes. The time in which it waits for a processor or a disk doesn't count, or
// a busy machine would turn a correct script into a failed one. If the processor time is unknown, all time counts.
type timeLimit struct {
	pid      int
	limit    time.Duration
	patience time.Duration // see maxStall
}

// WithTimeLimit returns a context that ends once this process has computed for so long.
func WithTimeLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := timeLimit{os.Getpid(), limit, noStall}.watch(func(error) { cancel(fmt.Errorf("more than %v", limit)) })
	return ctx, func() { cancel(stop()) }
}

// watch calls end with errTooLong or errStalled when the time is up, which is never before the limit has passed on the
// clock. stop ends the watch, and returns what end was called with, or nil. It may be called several times.
func (l timeLimit) watch(end func(error)) (stop func() error) {
	began := time.Now()
	before, _ := processorTime(l.pid)
	ctx, cancel := context.WithCancel(context.Background())
	var cause error
	done := make(chan struct{})
	first := time.AfterFunc(l.limit, func() {
		defer close(done)
		cause = l.await(ctx, began, before)
		if cause != nil {
			end(cause)
		}
	})
	return func() error {
		cancel()
		if first.Stop() { // its function will never run, so it can't close done
			close(done)
		}
		<-done
		return cause
	}
}

// await returns why the time is up, or nil when ctx ends.
func (l timeLimit) await(ctx context.Context, began time.Time, before time.Duration) error {
	for {
		now, known := processorTime(l.pid)
		left := l.limit - (now - before)
		switch {
		case !known || left <= 0:
			return errTooLong
		case time.Since(began)-l.limit > l.patience:
			return errStalled
		case !wake.Sleep(ctx, min(max(left, time.Millisecond), 100*time.Millisecond)):
			return nil
		}
	}
}

func timeMessage(what string, limit time.Duration) string {
	return fmt.Sprintf("the %s took longer than %v", what, limit)
}

// stallError returns the error of an evaluation that a timeLimit has ended with errStalled.
func stallError(what string, limit time.Duration) error {
	return fmt.Errorf("the %s was held up for %v: %w", what, limit+maxStall, errStalled)
}
