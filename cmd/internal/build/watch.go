package build

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/internal/wake"
)

const (
	// callTimeout is how long Docker may take for anything but building and saving. SSH may ask for a password in it.
	callTimeout = 2 * time.Minute
	// buildTimeout and saveTimeout end a program whose daemon still answers. Silence says nothing: a build's step may
	// be quiet for hours, and the legacy store copies a whole image before it sends the first byte.
	buildTimeout = 12 * time.Hour
	saveTimeout  = 2 * time.Hour
	// probeInterval is the pause between checks of the daemon during those two, and probeAttempts of them must fail.
	probeInterval = time.Minute
	probeAttempts = 3
)

// watch calls run, and cancels it after a limit, or once probe keeps failing. what names it in those errors.
// probe may be nil.
func watch(ctx context.Context, what string, limit time.Duration, probe, run func(context.Context) error) error {
	var probing sync.WaitGroup
	defer probing.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(limit, func() { cancel(fmt.Errorf("it took more than %g hours", limit.Hours())) })
	defer timer.Stop()
	if probe != nil {
		probing.Go(func() { keepProbing(ctx, probe, cancel) })
	}
	err := run(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%s was cancelled: %w", what, context.Cause(ctx))
	}
	return err
}

// keepProbing calls probe until ctx ends, and cancels it after probeAttempts failures in a row.
func keepProbing(ctx context.Context, probe func(context.Context) error, cancel context.CancelCauseFunc) {
	failures := 0
	for wake.Sleep(ctx, probeInterval) {
		err := probe(ctx)
		if err == nil {
			failures = 0
			continue
		}
		failures++
		if failures == probeAttempts {
			cancel(err)
		}
	}
}
