// Package idle lets a connection wait for data, its end or a deadline without a goroutine or a buffer. All waiting
// connections of a process are in one epoll instance (see epoll(7)), and one goroutine waits for that through Go's
// poller. A wait costs one system call, and its end a new goroutine.
package idle

import (
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Waiter waits for one connection, any number of times. The zero value is ready. It is safe for concurrent use, and
// must not be copied.
type Waiter struct {
	// The mutex of the poller guards all fields.
	ready func(late bool) // nil: it doesn't wait
	until time.Time
	timer *time.Timer
	id    uint64 // of the last wait; 0: the connection isn't in the epoll instance yet
}

// Wait returns at once, and calls ready in a new goroutine when the connection has data to read, when its peer has
// closed it, when Wake is called, or when the deadline has passed; only then is late true. The zero time is no
// deadline.
// ready is called exactly once, unless Wait returns an error: the connection is closed, or the host lacks resources.
//
// The kernel doesn't report that this process has closed a connection, so call Wake after closing one that may wait.
// Wait panics if the previous wait hasn't ended.
func (w *Waiter) Wait(c syscall.RawConn, deadline time.Time, ready func(late bool)) error {
	poller.mu.Lock()
	defer poller.mu.Unlock()
	if w.ready != nil {
		panic("idle: the connection is already waiting")
	}
	if err := poller.start(); err != nil {
		return err
	}
	// Events carry the number of the wait rather than the descriptor, which another connection may have by then.
	poller.last++
	id, op := poller.last, unix.EPOLL_CTL_MOD
	if w.id == 0 {
		op = unix.EPOLL_CTL_ADD
	}
	var failed error
	if err := c.Control(func(fd uintptr) { failed = poller.arm(op, int(fd), id) }); err != nil {
		return err
	}
	if failed != nil {
		return os.NewSyscallError("epoll_ctl", failed)
	}
	w.ready = ready
	w.until = deadline
	w.id = id
	poller.waiting[id] = w
	if deadline.IsZero() {
		return nil
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(time.Until(deadline), w.expire)
	} else {
		w.timer.Reset(time.Until(deadline))
	}
	return nil
}

// Wake ends the wait. It does nothing if there is none.
func (w *Waiter) Wake() {
	poller.mu.Lock()
	defer poller.mu.Unlock()
	w.end(false)
}

func (w *Waiter) expire() {
	poller.mu.Lock()
	defer poller.mu.Unlock()
	// The timer may have fired for an earlier wait, just as that ended.
	if w.ready == nil || w.until.IsZero() {
		return
	}
	if left := time.Until(w.until); left > 0 {
		w.timer.Reset(left)
		return
	}
	w.end(true)
}

// end ends the wait, if there is one; the mutex of the poller is held.
func (w *Waiter) end(late bool) {
	if w.ready == nil {
		return
	}
	if w.timer != nil {
		w.timer.Stop()
	}
	delete(poller.waiting, w.id)
	ready := w.ready
	w.ready = nil
	go ready(late) // last: it may reuse the Waiter's memory
}

// poller starts with the first wait and lasts as long as the process, like the poller of Go.
var poller epoll

type epoll struct {
	mu      sync.Mutex
	fd      int
	waiting map[uint64]*Waiter // by the number of the wait; nil until it has started
	last    uint64
}

// start creates the epoll instance unless it exists; e.mu is held.
func (e *epoll) start() error {
	if e.waiting != nil {
		return nil
	}
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	_ = unix.SetNonblock(fd, true) // so NewFile adds it to Go's poller; a failure shows below
	file := os.NewFile(uintptr(fd), "epoll")
	raw, err := file.SyscallConn()
	if err == nil {
		err = file.SetReadDeadline(time.Time{}) // fails unless Go's poller has the file
	}
	if err != nil {
		file.Close()
		return err
	}
	e.fd, e.waiting = fd, map[uint64]*Waiter{}
	go e.run(raw)
	return nil
}

// arm asks for one event of a connection. Closing the connection removes it from the epoll instance.
func (e *epoll) arm(op, fd int, id uint64) error {
	// Fd and Pad are the two halves of the event's user data, which the kernel returns unchanged.
	event := unix.EpollEvent{
		Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(id), Pad: int32(id >> 32),
	}
	err := unix.EpollCtl(e.fd, op, fd, &event)
	switch err {
	case unix.EEXIST: // another Waiter has waited for the connection
		return unix.EpollCtl(e.fd, unix.EPOLL_CTL_MOD, fd, &event)
	case unix.ENOENT: // the Waiter has waited for another connection
		return unix.EpollCtl(e.fd, unix.EPOLL_CTL_ADD, fd, &event)
	}
	return err
}

func (e *epoll) run(raw syscall.RawConn) {
	events := make([]unix.EpollEvent, 128)
	err := raw.Read(func(fd uintptr) bool {
		for {
			n, err := unix.EpollWait(int(fd), events, 0)
			if err == unix.EINTR {
				continue
			}
			if err != nil {
				panic(os.NewSyscallError("epoll_wait", err)) // only for invalid arguments
			}
			e.deliver(events[:n])
			if n < len(events) {
				return false // wait for more
			}
		}
	})
	panic(err) // nothing closes the file or sets a deadline
}

func (e *epoll) deliver(events []unix.EpollEvent) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, event := range events {
		id := uint64(uint32(event.Fd)) | uint64(event.Pad)<<32 // see arm
		if w := e.waiting[id]; w != nil {
			w.end(false)
		}
	}
}
