package ingress

import (
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawSocket reads and writes a socket of package net, with its deadlines, for the few calls that every request makes.
// Unlike package net, it doesn't announce them to Go's scheduler. They never block, but a write to a task on this host
// takes long enough for the scheduler to hand the processor to another thread.
//
// One goroutine may read while another one writes.
type rawSocket struct {
	raw      syscall.RawConn
	isCorked atomic.Bool // the kernel may hold back what is written, as CloseWrite follows

	in, out transfer
	// These hold the methods receive, send and sendIfQuiet. A method value would be allocated for each call.
	receiving, sending, sendingIfQuiet func(fd uintptr) bool
}

// transfer is the state of a read or a write.
type transfer struct {
	b        []byte
	n        int
	err      error
	chunk    *[chunk]byte // of a read without b
	wasQuiet bool         // sendIfQuiet has found nothing to read, and has started to write
}

func newRawSocket(raw syscall.RawConn) *rawSocket {
	d := &rawSocket{raw: raw}
	d.receiving = d.receive
	d.sending = d.send
	d.sendingIfQuiet = d.sendIfQuiet
	return d
}

// Read implements io.Reader.
func (d *rawSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	d.in = transfer{b: b}
	return d.in.result(d.raw.Read(d.receiving))
}

// next waits for data, without a buffer, and reads it into one from chunks. It returns either that or an error.
func (d *rawSocket) next() (b *[chunk]byte, n int, err error) {
	d.in = transfer{}
	err = d.raw.Read(d.receiving)
	b = d.in.chunk
	n, err = d.in.result(err)
	return b, n, err
}

// Write implements io.Writer.
func (d *rawSocket) Write(b []byte) (int, error) {
	d.out = transfer{b: b}
	return d.out.result(d.raw.Write(d.sending))
}

// request writes b if there is nothing to read, and reports whether that was so. If the socket has room for all of b,
// it then waits until there is something to read, which saves a read that would find nothing. Errors are left for the
// next read to find.
func (d *rawSocket) request(b []byte) (quiet bool) {
	d.out = transfer{b: b}
	_ = d.raw.Read(d.sendingIfQuiet)
	t := d.out
	d.out = transfer{}
	if t.wasQuiet && t.err == nil && t.n < len(b) {
		_, _ = d.Write(b[t.n:])
	}
	return t.wasQuiet
}

// result ends a transfer. broken is the error of the wait.
func (t *transfer) result(broken error) (int, error) {
	n, err := t.n, t.err
	*t = transfer{}
	if broken != nil {
		return n, broken
	}
	return n, err
}

// The following return false to wait for the socket, see syscall.RawConn.

func (d *rawSocket) receive(fd uintptr) bool {
	t := &d.in
	b := t.b
	if b == nil {
		t.chunk = chunks.Get().(*[chunk]byte)
		b = t.chunk[:]
	}
	n, no := rawTransfer(unix.SYS_RECVFROM, fd, b, 0)
	t.n = n
	if n == 0 && t.chunk != nil {
		chunks.Put(t.chunk)
		t.chunk = nil
	}
	switch {
	case no == unix.EAGAIN:
		return false
	case no != 0:
		t.err = os.NewSyscallError("recvfrom", no)
	case n == 0:
		t.err = io.EOF
	}
	return true
}

func (d *rawSocket) send(fd uintptr) bool {
	flags := unix.MSG_NOSIGNAL
	if d.isCorked.Load() {
		flags |= unix.MSG_MORE
	}
	for t := &d.out; t.n < len(t.b); {
		n, no := rawTransfer(unix.SYS_SENDTO, fd, t.b[t.n:], flags)
		if no == unix.EAGAIN {
			return false
		}
		t.n += n
		if no != 0 {
			t.err = os.NewSyscallError("sendto", no)
			break
		}
	}
	return true
}

// sendIfQuiet checks that the socket is empty, and writes the request. Both must happen within the RawConn.Read that
// then waits. Go forgets earlier readiness when a Read starts, so a response that arrived between a separate write and
// that Read wouldn't end the wait.
func (d *rawSocket) sendIfQuiet(fd uintptr) bool {
	if d.out.wasQuiet {
		return true // this is the second call, so the response has begun to arrive
	}
	var probe [1]byte
	if _, no := rawTransfer(unix.SYS_RECVFROM, fd, probe[:], unix.MSG_PEEK); no != unix.EAGAIN {
		return true // the task has closed the idle connection, or sent something on it
	}
	d.out.wasQuiet = true
	if !d.send(fd) {
		return true // the socket is full, so request writes the rest
	}
	return d.out.err != nil // otherwise, wait for the response
}

// rawTransfer calls recvfrom(2) or sendto(2) without an address.
func rawTransfer(call, fd uintptr, b []byte, flags int) (int, syscall.Errno) {
	for {
		n, _, no := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)),
			uintptr(flags|unix.MSG_DONTWAIT), 0, 0)
		if no == 0 {
			return int(n), 0
		}
		if no != unix.EINTR {
			return 0, no
		}
	}
}
