package render

import (
	"context"
	"errors"
	"net"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/internal/wake"
)

const (
	// reconnectTimeout is how long forwardStream reconnects, as when the leader is lost.
	reconnectTimeout = 20 * time.Second
	// socketTimeout is how long it reconnects to this host's daemon, which may be restarting.
	socketTimeout = 2 * time.Second
	// reconnectInterval is the pause between two attempts.
	reconnectInterval = 200 * time.Millisecond
)

// receive runs forwardStream in the background. When that returns, ended gets its result, and messages is closed.
func receive[T any](ctx context.Context, open clients.Stream[T]) (messages <-chan *T, ended <-chan error) {
	to, result := make(chan *T), make(chan error, 1)
	go func() {
		defer close(to)
		result <- forwardStream(ctx, open, to)
	}()
	return to, result
}

// forwardStream sends the messages of a stream to a channel. It opens the stream again when the connection is lost.
func forwardStream[T any](ctx context.Context, open clients.Stream[T], to chan<- *T) error {
	var lost time.Time
	for {
		stream, err := open(ctx)
		if err == nil {
			for stream.Receive() {
				lost = time.Time{}
				select {
				case to <- stream.Msg():
				case <-ctx.Done():
					return errors.Join(ctx.Err(), stream.Close())
				}
			}
			err = stream.Err()
			stream.Close()
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		if code := connect.CodeOf(err); code == connect.CodeNotFound || code == connect.CodePermissionDenied {
			return err
		}
		if lost.IsZero() {
			lost = time.Now()
		}
		if isGoneForGood(lost, err) {
			return err
		}
		wake.Sleep(ctx, reconnectInterval)
	}
}

// isGoneForGood reports whether a cluster that has failed with err since a time isn't worth waiting for any longer.
func isGoneForGood(since time.Time, err error) bool {
	var op *net.OpError
	if errors.As(err, &op) && op.Net == "unix" {
		return time.Since(since) > socketTimeout
	}
	return time.Since(since) > reconnectTimeout
}
