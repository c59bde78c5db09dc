package pump

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is a client's connection outside of the loops. Unlike net.FileConn, it needs no second file descriptor, so a
// client can also be diverted when the process has none left. It only enters Go's poller when it has to: one that is
// used through SyscallConn and never waits saves that work. It must be closed, as the garbage collector may not do so.
type Conn struct {
	from netip.AddrPort

	mu              sync.Mutex // held while fd is in use
	fd              int        // -1: it is closed, or belongs to file
	readBy, writeBy time.Time  // the deadlines, while there is no file
	file            *os.File   // nil: it isn't in Go's poller
	raw             syscall.RawConn
}

func newConn(c Client) *Conn {
	keepAlive(c.fd)
	return &Conn{fd: c.fd, from: c.From}
}

// poll adds the connection to Go's poller, unless it is there or closed; c.mu is held.
func (c *Conn) poll() {
	if c.fd < 0 {
		return
	}
	c.file, c.fd = os.NewFile(uintptr(c.fd), "tcp"), -1
	c.raw, _ = c.file.SyscallConn() // only fails for a nil file
	// If the poller has refused the file, these fail, and so does every wait.
	_ = c.file.SetReadDeadline(c.readBy)
	_ = c.file.SetWriteDeadline(c.writeBy)
}

// polled returns the connection as a file in Go's poller. The methods of the nil file, for a connection that was
// closed before, return errors.
func (c *Conn) polled() *os.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.poll()
	return c.file
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) { return c.polled().Read(b) }

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (int, error) { return c.polled().Write(b) }

// ReadFrom implements io.ReaderFrom. It splices from a TCP connection.
func (c *Conn) ReadFrom(r io.Reader) (int64, error) { return c.polled().ReadFrom(r) }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.mu.Lock()
	fd, file := c.fd, c.file
	c.fd = -1
	c.mu.Unlock()
	switch {
	case file != nil:
		return file.Close()
	case fd < 0:
		return net.ErrClosed
	}
	_, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0) // without SO_LINGER, it neither blocks nor fails
	return nil
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readBy = t
	if c.fd >= 0 {
		return nil
	}
	return c.file.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeBy = t
	if c.fd >= 0 {
		return nil
	}
	return c.file.SetWriteDeadline(t)
}

// SyscallConn implements syscall.Conn. The functions that are passed to the result must not block.
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return (*rawConn)(c), nil }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.from) }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr {
	var at netip.AddrPort
	_ = (*rawConn)(c).Control(func(fd uintptr) { at = localAddress(int(fd)) }) // a closed connection has none
	return net.TCPAddrFromAddrPort(at)
}

// CloseWrite ends the stream to the client.
func (c *Conn) CloseWrite() error {
	return (*rawConn)(c).Control(func(fd uintptr) { shutDown(int(fd)) })
}

// rawConn is a Conn as a syscall.RawConn.
type rawConn Conn

// Control implements syscall.RawConn.
func (r *rawConn) Control(do func(fd uintptr)) error {
	polled, err := r.try(new(time.Time), func(fd uintptr) bool { do(fd); return true })
	if polled != nil {
		return polled.Control(do)
	}
	return err
}

// Read implements syscall.RawConn.
func (r *rawConn) Read(do func(fd uintptr) bool) error {
	polled, err := r.try(&r.readBy, do)
	if polled != nil {
		return polled.Read(do)
	}
	return err
}

// Write implements syscall.RawConn.
func (r *rawConn) Write(do func(fd uintptr) bool) error {
	polled, err := r.try(&r.writeBy, do)
	if polled != nil {
		return polled.Write(do)
	}
	return err
}

// try calls do at once if the connection isn't in Go's poller. If it is there, or do has to wait, try returns the
// poller's connection for the caller to use instead. The deadline is a pointer because r.mu guards it.
func (r *rawConn) try(deadline *time.Time, do func(fd uintptr) bool) (polled syscall.RawConn, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.file != nil:
		return r.raw, nil
	case r.fd < 0:
		return nil, net.ErrClosed
	case !deadline.IsZero() && time.Until(*deadline) <= 0:
		return nil, os.ErrDeadlineExceeded
	}
	if do(uintptr(r.fd)) {
		return nil, nil
	}
	(*Conn)(r).poll() // do has to wait for the socket
	return r.raw, nil
}
