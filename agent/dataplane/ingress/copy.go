package ingress

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/pump"
)

// Goroutines copy between the connections that the pump can't take: those with TLS, and streams of a relay. An idle
// socket holds no buffer.

const (
	chunk      = 32 << 10 // bytes per read
	smallChunk = 2 << 10  // the same for connections that can't be waited on without a buffer
	// bulkAfter is the size in chunks above which a body is spliced.
	bulkAfter = 8
)

var chunks = sync.Pool{New: func() any { return new([chunk]byte) }}

// copyBothWays copies in both directions, and counts the bytes to each side. It passes on the end of each direction, so
// that half-closed connections work. tap may be nil, and must be safe for concurrent use. If it diverts the client,
// copyBothWays leaves that connection open, and returns what was last read from it.
func copyBothWays(
	client, server net.Conn, toClient, toServer *byteCounter, tap pump.Tap,
) (read []byte, isDiverted bool) {
	var both sync.WaitGroup
	tapped := &tappedPair{tap: tap}
	oneWay := func(to, from net.Conn, sender pump.Peer, count *byteCounter) {
		writer := to
		if tap != nil {
			writer = tappedConn{to, tapped, sender}
		}
		err := copyConn(writer, from, count)
		if tapped.end(sender, err) {
			server.Close()
			_ = client.SetReadDeadline(time.Now()) // this ends the other direction
			return
		}
		if err != nil {
			// If the task's node has gone, the client must not take that for the task's own end of the stream.
			if relayed, ok := server.(interface{ IsLost() bool }); ok && relayed.IsLost() {
				resetOnClose(client)
			}
			to.Close()
			from.Close()
			return
		}
		if half, ok := to.(interface{ CloseWrite() error }); ok {
			half.CloseWrite()
		}
	}
	both.Go(func() { oneWay(client, server, pump.FromServer, toClient) })
	oneWay(server, client, pump.FromClient, toServer)
	both.Wait()
	if tapped.isDiverted {
		_ = client.SetReadDeadline(time.Time{}) // it only fails if the connection is closed
	}
	return tapped.read, tapped.isDiverted
}

// tappedPair keeps a client from being diverted after the other direction has ended its connection.
type tappedPair struct {
	tap pump.Tap // may be nil

	mu         sync.Mutex
	hasEnded   bool
	isDiverted bool
	read       []byte // from the client, and not passed on
}

// end notes that one direction has ended with an error or nil, and reports whether the client is diverted.
func (p *tappedPair) end(sender pump.Peer, err error) (isDiverted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tap == nil || p.isDiverted {
		return p.isDiverted
	}
	hasServerClosedFirst := sender == pump.FromServer && err == nil && !p.hasEnded
	p.isDiverted = hasServerClosedFirst && p.tap.Diverts(nil)
	p.hasEnded = true
	if err == nil && !p.isDiverted {
		p.tap.End(sender)
	}
	return p.isDiverted
}

// divert reports whether a read from the client is kept for another server.
func (p *tappedPair) divert(read []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isDiverted || (!p.hasEnded && p.tap.Diverts(read)) {
		p.isDiverted, p.read = true, bytes.Clone(read)
	}
	return p.isDiverted
}

// tappedConn shows a tap what a peer sends to a connection.
type tappedConn struct {
	net.Conn
	pair   *tappedPair
	sender pump.Peer
}

func (c tappedConn) Write(b []byte) (int, error) {
	if c.sender == pump.FromClient && c.pair.divert(b) {
		return 0, net.ErrClosed
	}
	c.pair.tap.Read(c.sender, b, len(b))
	return c.Conn.Write(b)
}

// resetOnClose makes Close reset a socket, so that its peer can't take a broken stream for a complete one.
func resetOnClose(c net.Conn) {
	socket := plainSocket(c)
	if socket == nil {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil { // these calls only fail if it is closed already
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		})
	}
}

// copyConn copies everything from one connection to the other, and counts it.
func copyConn(to, from net.Conn, count *byteCounter) error {
	if src := plainSocket(from); src != nil {
		return copySocket(to, src, count)
	}
	little := make([]byte, smallChunk)
	for {
		n, err := from.Read(little)
		if err := writeCounted(to, little[:n], count); err != nil {
			return err
		}
		if err == nil && n == smallChunk { // there is probably more
			var writeErr error
			err, writeErr = copyBurst(to, from, count)
			if writeErr != nil {
				return writeErr
			}
		}
		if err != nil {
			return ignoreEOF(err)
		}
	}
}

// copyBurst copies with a large buffer for as long as reads fill at least half of it.
func copyBurst(to, from net.Conn, count *byteCounter) (readErr, writeErr error) {
	buffer := chunks.Get().(*[chunk]byte)
	defer chunks.Put(buffer)
	for {
		n, readErr := from.Read(buffer[:])
		if err := writeCounted(to, buffer[:n], count); err != nil {
			return nil, err
		}
		if readErr != nil || n < chunk/2 {
			return readErr, nil
		}
	}
}

func writeCounted(to net.Conn, b []byte, count *byteCounter) error {
	if len(b) == 0 {
		return nil
	}
	if _, err := to.Write(b); err != nil {
		return err
	}
	count.add(len(b))
	return nil
}

// ignoreEOF returns nil for io.EOF, and any other error as it is.
func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// copySocket copies from a plain socket, and only takes a buffer once data has arrived.
func copySocket(to net.Conn, from pump.Socket, count *byteCounter) error {
	raw, err := from.SyscallConn()
	if err != nil {
		return err
	}
	for {
		b, n, err := readChunk(raw)
		if err != nil || n == 0 {
			return err
		}
		_, err = to.Write(b[:n])
		chunks.Put(b)
		if err != nil {
			return err
		}
		count.add(n)
	}
}

// readChunk waits for data and reads it into a buffer from chunks. At the end of the connection n is
// 0 and b nil.
func readChunk(raw syscall.RawConn) (b *[chunk]byte, n int, err error) {
	broken := raw.Read(func(fd uintptr) bool {
		b = chunks.Get().(*[chunk]byte)
		for {
			n, err = unix.Read(int(fd), b[:])
			if err != unix.EINTR {
				break
			}
		}
		if n > 0 {
			return true
		}
		chunks.Put(b)
		b, n = nil, 0
		return err != unix.EAGAIN // otherwise wait until the socket is readable
	})
	if broken != nil {
		return nil, 0, broken
	}
	if err != nil {
		return nil, 0, err
	}
	return b, n, nil
}
