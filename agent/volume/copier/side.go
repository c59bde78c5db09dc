package copier

import (
	"context"
	"errors"
	"sync"
	"time"
)

// run runs the two halves of one side of a pass; only main reads. If either fails or ctx ends, it tells the other side
// why and closes the stream.
func (c *conn) run(ctx context.Context, main, helper func(context.Context) error) error {
	pass, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopWatching := context.AfterFunc(ctx, func() { c.stream.Close() })
	defer stopWatching()

	s := &side{conn: c, cancel: cancel}
	s.group.Go(func() {
		if err := helper(pass); err != nil {
			s.fail(err)
		}
	})
	err := main(pass)
	if err == nil {
		s.group.Wait()
		if !s.hasFailed() {
			return nil
		}
	}
	s.fail(err)
	peer := c.drain(err)
	if peer != nil { // The other side has failed too, so it needs no explanation.
		c.stream.Close()
	}
	s.group.Wait()
	s.farewell.Stop()
	c.stream.Close()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	err = context.Cause(pass)
	if errors.As(err, new(*StreamError)) && peer != nil {
		return peer // It explains why the stream broke.
	}
	return err
}

// side is what the goroutines of one side of a pass share.
type side struct {
	*conn
	cancel   context.CancelCauseFunc
	group    sync.WaitGroup
	once     sync.Once
	farewell *time.Timer // set by the first failure; closes the stream if the other side doesn't
}

// hasFailed may only be called when the group has ended.
func (s *side) hasFailed() bool { return s.farewell != nil }

// fail cancels the pass, and sends the error to the other side unless it came from there. Only the first call counts.
func (s *side) fail(err error) {
	s.once.Do(func() {
		s.cancel(err)
		s.farewell = time.AfterFunc(farewellTimeout, func() { s.stream.Close() })
		if errors.As(err, new(*PeerError)) {
			s.stream.Close()
			return
		}
		s.group.Go(func() { // The write may block until drain has read what the other side is writing.
			s.write(kindError, encoder(err.Error()))
			s.flush()
		})
	})
}

// drain reads on after the failure err, because the other side may be blocked in a write, or may have said why it hung
// up. It returns that reason, or nil if the stream ends without one.
func (c *conn) drain(err error) *PeerError {
	var peer *PeerError
	for !errors.As(err, &peer) {
		_, _, err = c.read()
		if errors.Is(err, errMalformed) || errors.As(err, new(*StreamError)) {
			return nil
		}
	}
	return peer
}
