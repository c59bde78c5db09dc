package ingress

import (
	"bufio"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"orch/agent/dataplane/ledger"
)

// upload sends a request's body to a task, while the response is awaited or forwarded. ended is set before the last
// write because the task may respond at once. That would otherwise look like an early response, after which both
// connections are closed.
type upload struct {
	bodyCopier
	source *prefixedConn
	sink   *sink
	ended  atomic.Bool // everything was read; set before the last part is written
	done   chan struct{}
}

// upload starts to send the body, also to the request's copy. If the client doesn't complete it, the
// exchange with the task is aborted.
func (x *exchange) upload(to *upstream, dup *duplicate) *upload {
	client := &uploadSource{socket: x.client, timeout: x.front.limits.Body, watch: x.watch, entry: &x.account.entry}
	source := &prefixedConn{Conn: client, read: x.in}
	b := &upload{source: source, sink: &sink{Conn: to, watch: x.watch, copy: dup}, done: make(chan struct{})}
	b.bodyCopier = bodyCopier{
		from: source, in: bufio.NewReaderSize(source, 4<<10), to: b.sink, requiresCRLF: true,
		count: x.record.fromClient(),
	}
	b.onAllRead = func() { b.ended.Store(true) }
	if x.rule != nil {
		b.maxSize, b.rule = x.rule.MaxBody, x.rule
	}
	framing, silence := x.request.body, x.limits.Silence // x.request may soon be the next one
	go func() {
		defer close(b.done)
		defer dup.drop() // unless it was sent
		err := b.copy(framing)
		switch {
		case err == nil:
			_ = b.flush() // a sink never fails
			dup.send()
			x.watch.expect(silence)
		case errors.Is(err, errMalformed):
			x.watch.abort(errChunk)
		case errors.Is(err, errBodySize):
			x.watch.abort(errBodySize)
		case errors.Is(err, os.ErrDeadlineExceeded):
			x.watch.abort(errSlow)
		default:
			x.watch.abort(errGone)
		}
	}()
	return b
}

// leftover returns the bytes that were read after the end of the body, once it is done.
func (b *upload) leftover() []byte {
	buffered, _ := b.in.Peek(b.in.Buffered())
	return append(append([]byte(nil), buffered...), b.source.read...)
}

// sink is a task's connection that discards the rest of a body once the task has closed it: the
// task may have answered already.
type sink struct {
	net.Conn
	watch  *watch
	copy   *duplicate
	closed bool
}

func (s *sink) Write(b []byte) (int, error) {
	s.copy.write(b)
	if !s.closed {
		s.watch.expect(s.watch.limits.Silence) // limits the write
		_, err := s.Conn.Write(b)
		s.watch.expect(0) // the wait for the client's next part isn't the task's time
		s.closed = err != nil
	}
	return len(b), nil
}

// uploadSource is a client's connection with a limit on its pauses, which no longer applies once the
// response has started.
type uploadSource struct {
	socket
	timeout time.Duration
	watch   *watch
	entry   *ledger.Entry // is paused while the client is awaited
}

func (p *uploadSource) Read(b []byte) (int, error) {
	for {
		_ = p.SetReadDeadline(time.Now().Add(p.timeout))
		p.entry.Pause()
		n, err := p.socket.Read(b)
		p.entry.Resume(time.Now())
		if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && p.watch.responding() {
			continue
		}
		return n, err
	}
}
