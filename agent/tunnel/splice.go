package tunnel

import (
	"errors"
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// Splice copies between a tunnel and a connection until both directions have ended, and closes the connection. Each
// direction may end before the other. If one fails, the connection is reset, because after an orderly close its peer
// would take truncated data for complete.
func Splice(t *Conn, c *net.TCPConn) error {
	defer c.Close()
	in := t.Reader()
	var first error
	var once sync.Once
	fail := func(err error) {
		if err != nil {
			once.Do(func() {
				first = err
				_ = c.SetLinger(0)
				c.Close()
				t.abort()
			})
		}
	}
	var work sync.WaitGroup
	work.Go(func() {
		_, err := io.Copy(c, in)
		if err == nil {
			err = ignoreClosed(c.CloseWrite())
		}
		fail(err)
	})
	work.Go(func() {
		_, err := io.Copy(struct{ io.Writer }{t}, c)
		if err == nil {
			err = t.CloseWrite()
		}
		fail(err)
	})
	work.Wait()
	return first
}

// ignoreClosed returns nil if the other end has closed its connection already.
func ignoreClosed(err error) error {
	if errors.Is(err, unix.ENOTCONN) {
		return nil
	}
	return err
}
