package ingress

import (
	"context"
	"net"
	"sync"
	"time"
)

// handoffListener is a listener for connections that were accepted elsewhere.
type handoffListener struct {
	net.Listener
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
	open  sync.WaitGroup // connections that aren't closed yet
}

// wait returns once all connections are closed, or ctx ends.
func (h *handoffListener) wait(ctx context.Context) {
	closed := make(chan struct{})
	go func() { h.open.Wait(); close(closed) }()
	select {
	case <-closed:
	case <-ctx.Done():
	}
}

// Accept implements net.Listener.
func (h *handoffListener) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *handoffListener) Close() error {
	h.once.Do(func() { close(h.done) })
	return nil
}

// give hands over the connection of a client at an address, with the bytes already read from it.
func (h *handoffListener) give(c net.Conn, address string, read []byte) {
	_ = c.SetReadDeadline(time.Time{})
	h.open.Add(1)
	r := &prefixedConn{Conn: c, client: address, read: read, closed: sync.OnceFunc(h.open.Done)}
	select {
	case h.conns <- &maskingConn{Conn: r, left: prefaceSize}:
	case <-h.done:
		r.Close()
	}
}

// prefixedConn is a connection from which some bytes were already read.
type prefixedConn struct {
	net.Conn
	client string // its address, if that isn't the connection's; empty: it is
	read   []byte
	closed func() // called by Close unless nil
}

// RemoteAddr implements net.Conn.
func (r *prefixedConn) RemoteAddr() net.Addr {
	if ip := net.ParseIP(r.client); ip != nil {
		return &net.TCPAddr{IP: ip}
	}
	return r.Conn.RemoteAddr()
}

// Close implements net.Conn.
func (r *prefixedConn) Close() error {
	if r.closed != nil {
		defer r.closed()
	}
	return r.Conn.Close()
}

func (r *prefixedConn) Read(b []byte) (int, error) {
	if len(r.read) > 0 {
		n := copy(b, r.read)
		r.read = r.read[n:]
		return n, nil
	}
	return r.Conn.Read(b)
}
