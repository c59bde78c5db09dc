package wait

import (
	"context"
	"errors"
	"net"
	"time"

	"connectrpc.com/connect"

	"orch/internal/wake"
)

const (
	// ReconnectTimeout is how long a stream reconnects, as when the leader is lost.
	ReconnectTimeout = 20 * time.Second
	// socketTimeout is how long it reconnects to this host's daemon, which may be restarting.
	socketTimeout = 2 * time.Second
	// ReconnectInterval is the pause between two attempts.
	ReconnectInterval = 200 * time.Millisecond
)

// Source passes observations to emit, until that returns false, ctx ends, or it has no more.
type Source[T any] func(ctx context.Context, emit func(T) (wantsMore bool)) error

// Poll returns a source that observes at once, and again after each interval. It never gives up, so a request that
// fails is an observation like any other, and the goal decides whether it ends the wait.
func Poll[T any](interval time.Duration, observe func(context.Context) T) Source[T] {
	return func(ctx context.Context, emit func(T) bool) error {
		for emit(observe(ctx)) {
			if !wake.Sleep(ctx, interval) {
				break
			}
		}
		return ctx.Err()
	}
}

// PollCluster is Poll for a wait that may have no timeout. It passes on no failed request, and gives up as Stream does.
func PollCluster[T any](interval time.Duration, observe func(context.Context) (T, error)) Source[T] {
	return reconnecting(func(ctx context.Context, emit func(T) bool) error {
		for {
			observed, err := observe(ctx)
			if err != nil {
				return err
			}
			if !emit(observed) || !wake.Sleep(ctx, interval) {
				return ctx.Err()
			}
		}
	})
}

// Stream returns a source with the messages of a stream. It opens the stream again when the connection is lost.
func Stream[T any](open func(context.Context) (*connect.ServerStreamForClient[T], error)) Source[*T] {
	return reconnecting(func(ctx context.Context, emit func(*T) bool) error {
		stream, err := open(ctx)
		if err != nil {
			return err
		}
		defer stream.Close()
		for stream.Receive() {
			if !emit(stream.Msg()) {
				return ctx.Err()
			}
		}
		return stream.Err()
	})
}

// reconnecting returns a source that runs another one again after it has failed, for as long as that may help.
func reconnecting[T any](source Source[T]) Source[T] {
	return func(ctx context.Context, emit func(T) bool) error {
		var lostAt time.Time
		for {
			err := source(ctx, func(observed T) bool {
				lostAt = time.Time{}
				return emit(observed)
			})
			if err == nil || isRefusal(err) {
				return err
			}
			if lostAt.IsZero() {
				lostAt = time.Now()
			}
			if IsGoneForGood(lostAt, err) || !wake.Sleep(ctx, ReconnectInterval) {
				return err
			}
		}
	}
}

func isRefusal(err error) bool {
	code := connect.CodeOf(err)
	return code == connect.CodeNotFound || code == connect.CodePermissionDenied
}

// IsGoneForGood reports whether a cluster that has failed with err since a time isn't worth waiting for any longer.
func IsGoneForGood(since time.Time, err error) bool {
	var op *net.OpError
	if errors.As(err, &op) && op.Net == "unix" {
		return time.Since(since) > socketTimeout
	}
	return time.Since(since) > ReconnectTimeout
}
