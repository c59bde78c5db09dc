package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// conn is a stream as a net.Conn. Only one goroutine at a time may read.
type conn struct {
	from   io.ReadCloser
	to     *io.PipeWriter
	left   uint32      // unread bytes of the current piece
	ended  bool        // the other end has sent everything
	next   chan prefix // of the piece that a goroutine waits for, or nil
	cancel context.CancelFunc
	node   string
}

// linkBody is the body of a response, with the connection that carries it.
type linkBody struct {
	io.ReadCloser
	link *http.ClientConn
}

// IsLost reports whether the connection to the task's node has broken, and not only this stream.
func (c *conn) IsLost() bool {
	body, ok := c.from.(linkBody)
	return ok && body.link.Err() != nil
}

// prefix is the size of the next piece, or the error on reading it.
type prefix struct {
	size uint32
	err  error
}

// Read implements net.Conn. See pieces for the format.
func (c *conn) Read(b []byte) (int, error) {
	for c.left == 0 {
		if c.ended {
			return 0, io.EOF
		}
		var p prefix
		if c.next == nil {
			p = c.prefix()
		} else {
			p = <-c.next
			c.next = nil
		}
		if p.err != nil {
			return 0, p.err
		}
		c.left, c.ended = p.size, p.size == 0
	}
	n, err := c.from.Read(b[:min(len(b), int(c.left))])
	c.left -= uint32(n)
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	// Only the empty piece ends a stream properly.
	if c.left > 0 {
		return n, io.ErrUnexpectedEOF
	}
	return n, nil // this piece is complete, and the next Read finds that the empty one is missing
}

func (c *conn) prefix() prefix {
	var size [4]byte
	_, err := io.ReadFull(c.from, size[:])
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return prefix{binary.BigEndian.Uint32(size[:]), err}
}

// Quiet reports whether there is nothing to read: neither data nor the end of the connection.
// The first call starts a goroutine that waits for the next piece; the next Read takes its
// result.
func (c *conn) Quiet() bool {
	if c.left > 0 || c.ended {
		return false
	}
	if c.next == nil {
		next := make(chan prefix, 1)
		c.next = next
		go func() { next <- c.prefix() }() // ends with the connection
	}
	return len(c.next) == 0
}

func (c *conn) Write(b []byte) (int, error) { return c.to.Write(b) }
func (c *conn) CloseWrite() error           { return c.to.Close() }

func (c *conn) Close() error {
	c.to.CloseWithError(errClosed)
	c.cancel()
	return c.from.Close()
}

func (c *conn) LocalAddr() net.Addr              { return address("here") }
func (c *conn) RemoteAddr() net.Addr             { return address(c.node) }
func (c *conn) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (c *conn) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (c *conn) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }

type address string

func (a address) Network() string { return "relay" }
func (a address) String() string  { return string(a) }
