package store

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Layer carries raft over connections that the engine's TLS port has accepted. It implements
// raft.StreamLayer.
type Layer struct {
	// WhileTrusted returns a context with which a connection that is about to be dialed ends. Default: it never ends.
	WhileTrusted func() context.Context

	address net.Addr
	dial    *tls.Config
	conns   chan net.Conn
	ctx     context.Context // ends with Close
	end     context.CancelFunc
}

// NewLayer returns a layer that others reach at address and that dials with config.
func NewLayer(address net.Addr, config *tls.Config) *Layer {
	ctx, end := context.WithCancel(context.Background())
	return &Layer{
		WhileTrusted: context.Background,
		address:      address, dial: config, conns: make(chan net.Conn), ctx: ctx, end: end,
	}
}

// Serve passes an accepted connection to raft and returns when raft has closed it.
func (l *Layer) Serve(c net.Conn) {
	held := l.hold(c)
	select {
	case l.conns <- held:
	case <-l.ctx.Done():
	}
	<-held.ctx.Done() // also ends when the layer is closed
}

// heldConn is a connection that is closed with its layer. Raft leaves idle connections open when it
// stops, and waits for those in use.
type heldConn struct {
	net.Conn
	ctx context.Context
	end context.CancelFunc
}

func (l *Layer) hold(c net.Conn) *heldConn {
	ctx, end := context.WithCancel(l.ctx)
	context.AfterFunc(ctx, func() { c.Close() })
	return &heldConn{c, ctx, end}
}

func (c *heldConn) Close() error {
	err := c.Conn.Close()
	c.end()
	return err
}

// Accept implements raft.StreamLayer, as do the methods below.
func (l *Layer) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.ctx.Done():
		return nil, errors.New("the layer is closed")
	}
}

// Close closes all connections and cancels dials.
func (l *Layer) Close() error {
	l.end()
	return nil
}

// Addr returns the address where others reach the layer.
func (l *Layer) Addr() net.Addr { return l.address }

var errDial = errors.New("cannot reach the engine at")

// Dial connects to another engine's layer, within dialTimeout at most.
func (l *Layer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, min(timeout, dialTimeout))
	defer cancel()
	trusted := l.WhileTrusted()
	c, err := l.connect(ctx, string(address))
	if err != nil {
		return nil, fmt.Errorf("%w %s: %w", errDial, address, err)
	}
	held := l.hold(c)
	stop := context.AfterFunc(trusted, held.end)
	context.AfterFunc(held.ctx, func() { stop() })
	return held, nil
}

func (l *Layer) connect(ctx context.Context, address string) (net.Conn, error) {
	tcp, err := withWindow((&net.Dialer{}).DialContext(ctx, "tcp", address))
	if err != nil {
		return nil, err
	}
	c := tls.Client(tcp, l.dial)
	if err := c.HandshakeContext(ctx); err != nil {
		tcp.Close()
		return nil, err
	}
	return c, nil
}
