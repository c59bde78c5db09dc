package pump

import (
	"container/list"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// maxTurn is how long a busy loop goes on starting new rounds before other goroutines get its processor.
const maxTurn = time.Millisecond

// loop is one goroutine with a level-triggered epoll instance (see epoll(7)). Each ready socket gets one read per
// round, so a bulk stream can't starve the others, and no read is needed to learn that a socket is empty.
type loop struct {
	file        *os.File     // of epoll
	epoll, bell int          // bell is an eventfd that announces jobs
	pairs       atomic.Int64 // including those on their way to the loop

	// Only the loop's goroutine uses these.
	watched  map[int32]*watch // by descriptor
	serial   int32            // of the last watch
	young    list.List        // of *pair, the oldest first: those that it has accepted within ConnectTimeout
	aging    *time.Timer      // runs age; nil: it isn't set
	spare    *pipe            // an empty pipe for the next splice, or nil
	buffer   []byte           // for the reads of all pairs
	hasEnded bool

	mu      sync.Mutex
	jobs    []func()
	stopped bool
}

// watch is a descriptor in a loop.
type watch struct {
	fd      int
	serial  int32  // tells its events from those of an earlier descriptor with the same number; 0: not in the loop
	events  uint32 // that epoll reports
	handler interface {
		ready(events uint32)
		abort() // the loop ends
	}
}

func newLoop() (*loop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	_ = unix.SetNonblock(epoll, true) // so NewFile adds it to Go's poller; a failure shows below
	l := &loop{
		file: os.NewFile(uintptr(epoll), "epoll"), epoll: epoll, watched: map[int32]*watch{},
		buffer: make([]byte, chunk),
	}
	if l.bell, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		l.file.Close()
		return nil, os.NewSyscallError("eventfd", err)
	}
	polled := l.file.SetReadDeadline(time.Time{}) // fails unless Go's poller has the file
	if err := errors.Join(polled, l.want(&watch{fd: l.bell, handler: l}, unix.EPOLLIN)); err != nil {
		l.release()
		return nil, err
	}
	return l, nil
}

func (l *loop) release() {
	l.file.Close()
	closeFD(l.bell)
	l.spare.close()
	if l.aging != nil {
		l.aging.Stop()
	}
}

// do makes the loop run a job. It returns false if the loop has been stopped.
func (l *loop) do(job func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.add(job)
}

// stop makes the loop end after the jobs that it has.
func (l *loop) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(func() { l.hasEnded = true })
	l.stopped = true
}

// add is do while l.mu is held.
func (l *loop) add(job func()) bool {
	if l.stopped {
		return false
	}
	l.jobs = append(l.jobs, job)
	if len(l.jobs) == 1 { // otherwise the bell has already rung
		ringBell(l.bell)
	}
	return true
}

// ready runs the jobs.
func (l *loop) ready(uint32) {
	resetBell(l.bell) // first, so that a job that is added later rings it again
	l.mu.Lock()
	jobs := l.jobs
	l.jobs = nil
	l.mu.Unlock()
	for _, job := range jobs {
		job()
	}
}

func (l *loop) abort() {}

func (l *loop) run() {
	defer l.release()
	events := make([]unix.EpollEvent, 256)
	raw, _ := l.file.SyscallConn() // only fails for a nil file
	err := raw.Read(func(uintptr) bool {
		l.takeTurn(events)
		return l.hasEnded // otherwise, wait in Go's poller
	})
	if err != nil {
		panic(err) // nothing else closes the file or sets a deadline
	}
	for _, w := range l.watched {
		w.handler.abort()
	}
}

// takeTurn handles events until there are none, the loop has ended, or maxTurn has passed. space is a buffer for them.
func (l *loop) takeTurn(space []unix.EpollEvent) {
	start := time.Now()
	for !l.hasEnded {
		events := readyEvents(l.epoll, space)
		if len(events) == 0 {
			return
		}
		for _, e := range events {
			if w := l.watched[e.Fd]; w != nil && w.serial == e.Pad {
				w.handler.ready(e.Events)
			}
		}
		// Busy loops may occupy all processors, and Go only polls the sockets of other goroutines when one is free.
		if time.Since(start) >= maxTurn {
			ringBell(l.bell) // Go's poller only reports new events, so it wouldn't resume the loop for the others
			return
		}
	}
}

// want sets the events of a descriptor. Without any, it leaves the epoll instance, which would still report a hang-up
// in every round.
func (l *loop) want(w *watch, events uint32) error {
	if w.serial == 0 {
		l.serial = max(l.serial+1, 1) // starts again at 1 after an overflow
		w.serial = l.serial
		l.watched[int32(w.fd)] = w
	}
	op := unix.EPOLL_CTL_MOD
	switch {
	case events == w.events:
		return nil
	case events == 0:
		op = unix.EPOLL_CTL_DEL
	case w.events == 0:
		op = unix.EPOLL_CTL_ADD
	}
	// Fd and Pad are the two halves of the event's user data, which the kernel returns unchanged.
	err := unix.EpollCtl(l.epoll, op, w.fd, &unix.EpollEvent{Events: events, Fd: int32(w.fd), Pad: w.serial})
	if err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	w.events = events
	return nil
}

// forget ignores the events of a descriptor from now on. Closing it also removes it from the epoll instance.
func (l *loop) forget(w *watch) {
	if w.serial != 0 {
		delete(l.watched, int32(w.fd))
		w.serial = 0
	}
}
