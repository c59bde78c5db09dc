package ingress

import (
	"errors"
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/pump"
)

// Goroutines copy between the connections that the pump can't take: those with TLS, and streams of a relay. An idle
// socket holds no buffer.

const (
	chunk = 32 << 10 // bytes per read
	small = 2 << 10  // the same for connections that can't be waited on without a buffer
	// bulkAfter is from how many chunks on a body is spliced.
	bulkAfter = 8
)

var chunks = sync.Pool{New: func() any { return new([chunk]byte) }}

// pourBoth copies in both directions, and counts the bytes to each side. It passes on the end of each direction, so
// that half-closed connections work.
func pourBoth(client, server net.Conn, toClient, toServer *tally) {
	var both sync.WaitGroup
	oneWay := func(to, from net.Conn, count *tally) {
		if err := pour(to, from, count); err != nil {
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
	both.Go(func() { oneWay(client, server, toClient) })
	oneWay(server, client, toServer)
	both.Wait()
}

// resetOnClose makes Close reset a socket, so that its peer can't take a broken stream for a complete one.
func resetOnClose(c net.Conn) {
	socket := plain(c)
	if socket == nil {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil { // these calls only fail if it is closed already
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		})
	}
}

// pour copies everything from one connection to the other, and counts it.
func pour(to, from net.Conn, count *tally) error {
	if src := plain(from); src != nil {
		return pourTCP(to, src, count)
	}
	little := make([]byte, small)
	for {
		n, err := from.Read(little)
		if n == small { // there is more: use larger reads while they fill up
			if _, broken := to.Write(little); broken != nil {
				return broken
			}
			count.add(n)
			for big := chunks.Get().(*[chunk]byte); ; {
				n, err = from.Read(big[:])
				if n > 0 {
					if _, broken := to.Write(big[:n]); broken != nil {
						chunks.Put(big)
						return broken
					}
					count.add(n)
				}
				if err != nil || n < chunk/2 {
					chunks.Put(big)
					break
				}
			}
			n = 0
		}
		if n > 0 {
			if _, broken := to.Write(little[:n]); broken != nil {
				return broken
			}
			count.add(n)
		}
		if err != nil {
			return noEnd(err)
		}
	}
}

// noEnd returns nil for io.EOF, and any other error as it is.
func noEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func pourTCP(to net.Conn, from pump.Socket, count *tally) error {
	raw, err := from.SyscallConn()
	if err != nil {
		return err
	}
	for {
		b, n, err := next(raw)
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

// next waits for data and reads it into a buffer from chunks. At the end of the connection n is
// 0 and b nil.
func next(raw interface {
	Read(func(uintptr) bool) error
}) (b *[chunk]byte, n int, err error) {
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
