package web

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"time"

	"orch/cmd/internal/web/tree"
)

const (
	// frameTimeout is how long the calls for one rendering of a view may take together.
	frameTimeout = 15 * time.Second
	// silentFrameTimeout replaces it while the cluster is known not to answer.
	silentFrameTimeout = 2 * time.Second
)

var (
	errPanic     = errors.New("this page has hit a bug in orch; the server's log has the details")
	errSlowFrame = errors.New("the cluster did not answer in time")
)

type pageContextKey struct{}

// frame renders a view once, with a deadline. ctx ends when the page is closed.
func (show content) frame(ctx context.Context, cs *clusterState) (main *tree.Element, err error) {
	timeout := frameTimeout
	if cs.problem != "" {
		timeout = silentFrameTimeout
	}
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, pageContextKey{}, ctx), timeout)
	defer cancel()
	err = guarded(func() (err error) {
		main, err = show(ctx, cs)
		return err
	})
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errSlowFrame
	}
	return main, err
}

// pageContext returns the context for work that outlives the frame that ctx belongs to. It ends with the page.
func pageContext(ctx context.Context) context.Context {
	if page, ok := ctx.Value(pageContextKey{}).(context.Context); ok {
		return page
	}
	return ctx
}

// guarded calls f. If that panics, it logs why and returns errPanic, because all operators share the process.
func guarded(f func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			slog.Error("a page of the web UI panicked", "cause", cause, "stack", string(debug.Stack()))
			err = errPanic
		}
	}()
	return f()
}
