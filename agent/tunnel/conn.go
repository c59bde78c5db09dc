// Package tunnel connects an operator's command with a task, over a stream of frames that an engine passes on: programs
// that run in the task, its files, and connections to its ports.
//
// A Conn is either end of such a stream. Each side may only send as many bytes as the other has room for, so a slow
// reader delays the writer, and nothing else: frames never wait in the engine or in the network, and signals overtake
// data that nobody reads.
package tunnel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"orch/engine/api"
)

const (
	// window is how many bytes may be on their way or unread, in each direction.
	window = 1 << 20
	// maxChunk is the maximum size of a frame's data, in bytes.
	maxChunk = 32 << 10
)

// Stream is a stream of frames. Send and Receive are called by different goroutines.
type Stream interface {
	Send(*api.TunnelFrame) error
	Receive() (*api.TunnelFrame, error)
}

// CloseWith closes the client's side of a stream when ctx, its context, ends. Canceling ctx alone doesn't end a call
// whose request may still continue.
func CloseWith(ctx context.Context, s interface {
	CloseRequest() error
	CloseResponse() error
}) {
	context.AfterFunc(ctx, func() {
		_ = s.CloseRequest() // both fail if the stream has ended by itself
		_ = s.CloseResponse()
	})
}

// Conn is one end of a tunnel. It works while Run runs. Its methods are safe for concurrent use, except that only one
// goroutine may read.
type Conn struct {
	stream  Stream
	control func(*api.TunnelFrame) // handles frames that overtake data; must not block

	sending sync.Mutex // held during stream.Send

	mu       sync.Mutex
	changed  *sync.Cond
	room     int                // bytes that may be sent
	inbox    []*api.TunnelFrame // received and unread
	unread   int                // bytes that were received, and for which the other side has no room again
	consumed int                // bytes that were read, and not reported yet
	closed   bool               // nobody reads any more
	err      error              // why the stream ended
}

// New returns an end of a tunnel. control, if set, gets the frames that aren't part of the data: sizes and signals.
func New(s Stream, control func(*api.TunnelFrame)) *Conn {
	c := &Conn{stream: s, control: control, room: window}
	c.changed = sync.NewCond(&c.mu)
	return c
}

// Run receives frames until the stream ends, and returns the reason. Writes then fail at once, while reads first return
// the frames that have arrived, so that a command's last output and its result aren't lost.
func (c *Conn) Run() error {
	for {
		m, err := c.stream.Receive()
		if err == nil {
			err = c.handle(m)
		}
		if err != nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.err = cmp.Or(c.err, err)
			c.changed.Broadcast()
			return err
		}
	}
}

func (c *Conn) handle(m *api.TunnelFrame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch k := m.Kind.(type) {
	case *api.TunnelFrame_Consumed:
		c.room += int(k.Consumed)
	case *api.TunnelFrame_Size, *api.TunnelFrame_Signal:
		if c.control != nil {
			c.control(m)
		}
	default:
		n := len(m.GetData()) + len(m.GetStderr())
		c.unread += n
		if c.unread > window {
			return fmt.Errorf("the other side sent more than the %d bytes that it may", window)
		}
		if !c.closed && !c.merge(m) {
			c.inbox = append(c.inbox, m)
		}
	}
	c.changed.Broadcast()
	return nil
}

// merge appends the data of m to the last unread frame, and reports whether it has. The window only counts data, so
// without this, frames of one byte each would take a hundred times the window in memory.
func (c *Conn) merge(m *api.TunnelFrame) bool {
	if len(c.inbox) == 0 {
		return false
	}
	switch last := c.inbox[len(c.inbox)-1].Kind.(type) {
	case *api.TunnelFrame_Data:
		return join(&last.Data, m.GetData())
	case *api.TunnelFrame_Stderr:
		return join(&last.Stderr, m.GetStderr())
	}
	return false
}

func join(last *[]byte, next []byte) bool {
	if len(next) == 0 || len(*last)+len(next) > maxChunk {
		return false
	}
	*last = append(*last, next...)
	return true
}

// Next returns the next frame with data, its end, or a result. It waits for one until the stream ends. The frame counts
// as unread until the following call.
func (c *Conn) Next() (*api.TunnelFrame, error) {
	c.acknowledge()
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.inbox) == 0 && c.err == nil && !c.closed {
		c.changed.Wait()
	}
	switch {
	case c.closed:
		return nil, io.ErrClosedPipe
	case len(c.inbox) == 0:
		return nil, c.err
	}
	m := c.inbox[0]
	c.inbox = c.inbox[1:]
	c.consumed += len(m.GetData()) + len(m.GetStderr())
	return m, nil
}

// acknowledge reports the frames that Next has returned as read, so that the other side may send more. If that fails,
// the stream has ended, and the rest can still be read.
func (c *Conn) acknowledge() {
	c.mu.Lock()
	n := c.consumed
	if n < window/4 { // acknowledging in batches saves frames, and leaves the sender enough room
		c.mu.Unlock()
		return
	}
	c.consumed = 0
	c.unread -= n
	c.mu.Unlock()
	_ = c.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Consumed{Consumed: uint32(n)}})
}

// Send sends a frame without data.
func (c *Conn) Send(m *api.TunnelFrame) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	err := c.stream.Send(m)
	if errors.Is(err, io.EOF) { // Run returns the reason
		return io.ErrClosedPipe
	}
	return err
}

// Write sends data. It waits until the other side has room for it.
func (c *Conn) Write(p []byte) (int, error) {
	return c.write(p, func(p []byte) *api.TunnelFrame {
		return &api.TunnelFrame{Kind: &api.TunnelFrame_Data{Data: p}}
	})
}

// Stderr returns a writer for the standard error of a command.
func (c *Conn) Stderr() io.Writer { return stderr{c} }

type stderr struct{ c *Conn }

func (s stderr) Write(p []byte) (int, error) {
	return s.c.write(p, func(p []byte) *api.TunnelFrame {
		return &api.TunnelFrame{Kind: &api.TunnelFrame_Stderr{Stderr: p}}
	})
}

func (c *Conn) write(p []byte, frame func([]byte) *api.TunnelFrame) (written int, err error) {
	for written < len(p) {
		c.mu.Lock()
		for c.room == 0 && c.err == nil {
			c.changed.Wait()
		}
		n := min(c.room, len(p)-written, maxChunk)
		c.room -= n
		err := c.err
		c.mu.Unlock()
		if err != nil {
			return written, io.ErrClosedPipe
		}
		if err := c.Send(frame(p[written : written+n])); err != nil {
			return written, err
		}
		written += n
	}
	return written, nil
}

// abort makes all reads and writes fail, as if the stream had ended.
func (c *Conn) abort() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed, c.inbox = true, nil
	c.err = cmp.Or(c.err, io.ErrClosedPipe)
	c.changed.Broadcast()
}

// CloseWrite tells the other side that no more data comes. The other direction stays open.
func (c *Conn) CloseWrite() error {
	return c.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_End{End: true}})
}

// Reader returns a reader of the data until its end. Next must not be used besides. Closing it unblocks a Read, and
// drops what comes later.
func (c *Conn) Reader() io.ReadCloser { return &reader{c: c} }

type reader struct {
	c    *Conn
	rest []byte
	end  bool
}

func (r *reader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.end {
			return 0, io.EOF
		}
		m, err := r.c.Next()
		if err != nil {
			return 0, err
		}
		if result := m.GetResult(); result.GetError() != "" {
			return 0, errors.New(result.Error)
		}
		r.rest = m.GetData()
		r.end = m.GetEnd() || m.GetResult() != nil
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *reader) Close() error {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.closed, r.c.inbox = true, nil
	r.c.changed.Broadcast()
	return nil
}
