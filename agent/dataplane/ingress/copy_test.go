package ingress

import (
	"errors"
	"io"
	"net"
	"testing"
)

// breakingConn returns an error with its last bytes, and io.EOF after that. It discards what is written to it.
type breakingConn struct {
	net.Conn
	unread int
}

func (c *breakingConn) Read(b []byte) (int, error) {
	if c.unread == 0 {
		return 0, io.EOF
	}
	n := min(len(b), c.unread)
	c.unread -= n
	if c.unread == 0 {
		return n, io.ErrUnexpectedEOF
	}
	return n, nil
}

func (c *breakingConn) Write(b []byte) (int, error) { return len(b), nil }

func TestCopyReportsAnErrorThatComesWithData(t *testing.T) {
	for _, size := range []int{1, smallChunk, smallChunk + 1, smallChunk + chunk} {
		var count byteCounter
		err := copyConn(&breakingConn{}, &breakingConn{unread: size}, &count)
		if !errors.Is(err, io.ErrUnexpectedEOF) || count.Load() != int64(size) {
			t.Errorf("copied %d of %d bytes, with the error %v", count.Load(), size, err)
		}
	}
}
