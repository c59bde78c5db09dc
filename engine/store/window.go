package store

import (
	"context"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/internal/wake"
)

const (
	// maxQueueDelay is how long a heartbeat should have to wait behind entries in the queue of a slow link.
	maxQueueDelay = 100 * time.Millisecond
	// minWindow is the number of bytes that may always be unacknowledged.
	minWindow = 32 << 10
	// smallWrite is the size below which a write never waits: heartbeats, votes and the end of a TLS connection.
	smallWrite = 2 << 10
)

// ShareLink returns a listener whose connections leave room for raft's heartbeats on a slow link. It is for the
// engine's whole port, because assignments, backups and logs can fill the link just as entries do.
func ShareLink(l net.Listener) net.Listener { return windowListener{l} }

type windowListener struct{ net.Listener }

func (l windowListener) Accept() (net.Conn, error) { return withWindow(l.Listener.Accept()) }

// withWindow wraps the result of a dial or an accept, if that is a TCP connection.
func withWindow(c net.Conn, err error) (net.Conn, error) {
	tcp, ok := c.(*net.TCPConn)
	if !ok { // also after an error, when c is nil
		return c, err
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		c.Close()
		return nil, err
	}
	return &windowConn{TCPConn: tcp, socket: socket}, nil
}

// windowConn is a TCP connection that keeps no more data in flight than its link carries in a round trip plus
// maxQueueDelay. TCP alone fills the queue in front of a slow link, which may hold seconds of data. Heartbeats wait in
// the same queue, so the leader would lose its lease in each attempt to send a large entry. It is for use below TLS,
// which writes one record at a time.
type windowConn struct {
	*net.TCPConn
	socket         syscall.RawConn
	written, acked int64 // totals in bytes; acked is as of the last measure
	window         window
}

func (c *windowConn) Write(p []byte) (int, error) {
	mayBeFull := c.written-c.acked >= minWindow // saves the system calls otherwise
	if len(p) >= smallWrite && mayBeFull {
		c.awaitRoom()
	}
	n, err := c.TCPConn.Write(p)
	c.written += int64(n)
	return n, err
}

// awaitRoom polls with growing pauses, as the kernel has no event for an acknowledgment. It gives up after
// stallTimeout, so that the write can notice its deadline.
func (c *windowConn) awaitRoom() {
	start := time.Now()
	for {
		if full := c.measure(); !full || time.Since(start) >= stallTimeout {
			return
		}
		wake.Sleep(context.Background(), 50*time.Microsecond+time.Since(start)/4)
	}
}

// measure asks the kernel what has been acknowledged, and reports whether a write has to wait. After any error, or if
// the connection has ended, it returns false, and leaves it to the write to report the failure.
func (c *windowConn) measure() (full bool) {
	_ = c.socket.Control(func(fd uintptr) {
		queued, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) // bytes that are unsent or unacknowledged
		c.acked = c.written - int64(queued)
		if err != nil || queued < minWindow {
			return
		}
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.State != unix.BPF_TCP_ESTABLISHED {
			return
		}
		roundTrip := time.Duration(info.Min_rtt) * time.Microsecond
		size := c.window.size(time.Now(), c.acked, roundTrip+maxQueueDelay)
		full = int64(queued) >= max(size, 2*int64(info.Snd_mss)) // a receiver delays its answer to a single segment
	})
	return full
}

// window measures how much a link has carried lately.
type window struct{ samples []sample }

type sample struct {
	at    time.Time
	acked int64
}

// size notes the total of acknowledged bytes, and returns minWindow plus those acknowledged within the last span. A
// link that carries 1 MB/s gets about 130 KB for a span of 100 ms. Adding minWindow lets the window grow while the link
// has room.
func (w *window) size(now time.Time, acked int64, span time.Duration) int64 {
	for len(w.samples) > 0 && now.Sub(w.samples[0].at) > span {
		w.samples = w.samples[1:]
	}
	if n := len(w.samples); n == 0 || now.Sub(w.samples[n-1].at) >= span/32 { // limits the number of samples
		w.samples = append(w.samples, sample{now, acked})
	}
	return minWindow + acked - w.samples[0].acked
}
