// Package pump forwards between pairs of TCP sockets in a few event loops. A pair has no goroutine, and only has a
// buffer while one of its peers doesn't read. The loops also accept connections and connect them.
//
// The end of each direction is passed on, so half-closed connections work. An error closes both sockets.
package pump

import (
	"errors"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// Pump is a set of event loops. The zero value is ready; Close must follow its use. It is safe for concurrent use.
type Pump struct {
	// Loops is the number of event loops. The default is one for each CPU, and at most 16.
	Loops int

	mu      sync.Mutex
	loops   []*loop // nil until it has started, and then unchanged
	closed  bool
	running sync.WaitGroup
}

// Start starts the loops unless they run. Serve and Join also do that.
func (p *Pump) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return net.ErrClosed
	}
	if p.loops != nil {
		return nil
	}
	n := p.Loops
	if n == 0 {
		n = min(runtime.GOMAXPROCS(0), 16)
	}
	var all []*loop
	for range n {
		l, err := newLoop()
		if err != nil {
			for _, l := range all {
				l.release()
			}
			return err
		}
		all = append(all, l)
	}
	p.loops = all
	for _, l := range all {
		p.running.Go(l.run)
	}
	return nil
}

// Close closes all pairs, and returns once the loops have ended.
func (p *Pump) Close() {
	p.mu.Lock()
	p.closed = true
	for _, l := range p.loops {
		l.stop()
	}
	p.mu.Unlock()
	p.running.Wait()
}

// reserve counts a new pair for the loop with the fewest, and returns that loop. near, unless it is nil, is preferred
// while it has only a few more, as that saves waking another thread.
func (p *Pump) reserve(near *loop) *loop {
	best := p.loops[0]
	for _, l := range p.loops[1:] {
		if l.pairs.Load() < best.pairs.Load() {
			best = l
		}
	}
	if fewest := best.pairs.Load(); near != nil && near.pairs.Load() <= fewest+fewest/8 {
		best = near
	}
	best.pairs.Add(1)
	return best
}

// Socket is a TCP connection, such as a *net.TCPConn or a *Conn.
type Socket interface {
	syscall.Conn
	Close() error
}

// Join takes over two connections and returns at once. a and b are closed, while their sockets stay open in a loop.
// toA and toB, unless they are nil, count the bytes to each side. For tap, which may be nil, a is the client. ended is
// called once both sockets are closed, and must not block. After an error, such as a lack of file descriptors, a and b
// are unchanged and ended isn't called.
func (p *Pump) Join(a, b Socket, toA, toB *atomic.Int64, tap Tap, ended func()) error {
	if err := p.Start(); err != nil {
		return err
	}
	first, err := duplicate(a)
	if err != nil {
		return err
	}
	second, err := duplicate(b)
	if err != nil {
		closeFD(first)
		return err
	}
	// Otherwise Go's poller would also wake up for every packet.
	a.Close()
	b.Close()
	l := p.reserve(nil)
	pair := newPair(l, first, second, ended)
	pair.client.count, pair.server.count = toA, toB
	pair.tap = tap
	if !l.do(pair.watch) {
		pair.discard()
	}
	return nil
}

func duplicate(c Socket) (fd int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	closed := raw.Control(func(old uintptr) { fd, err = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(closed, err)
}
