package store

import (
	"net"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// stallTimeout is how long a request to another engine may make no progress.
	stallTimeout = 3 * time.Second
	// graceBytes is the amount of data that earns a request another stallTimeout, provided that the engine answers
	// other requests meanwhile. Data that was written may still be in buffers, and the engine has to store it.
	graceBytes = 256 << 10
	// writeBytes is the largest single write, and so the unit of progress.
	writeBytes = 32 << 10
)

// patientLayer dials connections on which a request may take any time as long as it makes progress. Raft's transport
// would give a whole request one deadline, and repeat a request that is too large for it forever.
//
// For example, a request has sent 1 MiB and waits for its response. It has 3 s, plus up to 12 s of grace while the
// other engine keeps answering heartbeats. If the link is dead, nothing answers, and the request fails after 3 s.
type patientLayer struct {
	raft.StreamLayer

	mu    sync.Mutex
	heard map[raft.ServerAddress]time.Time // of the last answer on any connection
}

func newPatientLayer(l raft.StreamLayer) *patientLayer {
	return &patientLayer{StreamLayer: l, heard: map[raft.ServerAddress]time.Time{}}
}

// Dial implements raft.StreamLayer.
func (l *patientLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := l.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return &patientConn{Conn: c, layer: l, to: to}, nil
}

func (l *patientLayer) noteAnswer(from raft.ServerAddress) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard[from] = time.Now()
}

// timeLeft returns how much longer a request may wait that has sent so many bytes and has been stalled since then.
func (l *patientLayer) timeLeft(to raft.ServerAddress, sent int64, since time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	earned := time.Duration(sent/graceBytes) * stallTimeout
	// The grace only lasts while the engine answers on other connections, so a dead link is still noticed in time.
	aliveFor := max(l.heard[to].Sub(since), 0)
	grace := min(earned, aliveFor)
	return time.Until(since.Add(stallTimeout + grace))
}

// patientConn carries one request at a time, and is closed when that stalls.
type patientConn struct {
	net.Conn
	layer *patientLayer
	to    raft.ServerAddress

	mu      sync.Mutex
	watch   *time.Timer // nil before the first read or write
	since   time.Time   // start of the read or write in progress; zero: there is none
	sent    int64       // bytes of the current request
	stalled bool
}

// SetDeadline ignores the time. Raft calls it at the start of each request.
func (c *patientConn) SetDeadline(time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent = 0
	return nil
}

func (c *patientConn) Read(p []byte) (int, error) {
	c.begin(0)
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.layer.noteAnswer(c.to)
	}
	return n, c.end(err)
}

func (c *patientConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		part := p[written:min(written+writeBytes, len(p))]
		c.begin(len(part))
		var n int
		n, err = c.Conn.Write(part)
		written += n
		err = c.end(err)
	}
	return written, err
}

// begin starts to watch a read, or a write of n bytes.
func (c *patientConn) begin(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent += int64(n)
	c.since = time.Now()
	if c.watch == nil {
		c.watch = time.AfterFunc(stallTimeout, c.check)
	} else {
		c.watch.Reset(stallTimeout)
	}
}

// end stops watching, and returns the error of the read or write.
func (c *patientConn) end(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watch.Stop()
	c.since = time.Time{}
	if c.stalled {
		return os.ErrDeadlineExceeded
	}
	return err
}

// check closes the connection if its request has no time left. A deadline can't do that: TLS can't resume a write that
// has timed out.
func (c *patientConn) check() {
	c.mu.Lock()
	if !c.since.IsZero() { // otherwise the read or write has ended just as the timer fired
		if left := c.layer.timeLeft(c.to, c.sent, c.since); left > 0 {
			c.watch.Reset(left)
		} else {
			c.stalled = true
		}
	}
	stalled := c.stalled
	c.mu.Unlock()
	if stalled {
		c.Conn.Close()
	}
}
