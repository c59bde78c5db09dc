package ingress

import (
	"context"
	"net"
	"slices"

	"orch/engine/api"
)

// maxUnsent is how many datagrams of a flow wait for another node; further ones are dropped, as in any network.
const maxUnsent = 16

// reachByDatagrams is reach for a flow. All clients of a port share one goroutine, so it doesn't wait for another node,
// neither to connect nor to take datagrams.
func (b *backend) reachByDatagrams(ctx context.Context, t *api.Target) (net.Conn, error) {
	if !b.isRelayed(t) {
		return b.reach(ctx, t)
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &relayed{
		unsent: make(chan []byte, maxUnsent), reached: make(chan struct{}), ended: make(chan struct{}), cancel: cancel,
	}
	go r.run(ctx, func() (net.Conn, error) { return b.reach(ctx, t) }) // ends with Close
	return r, nil
}

// relayed is a connection to a task on another node. Write returns at once.
type relayed struct {
	net.Conn       // nil until reached is closed
	err      error // why Conn is nil
	unsent   chan []byte
	reached  chan struct{} // closed once Conn or err is set
	ended    chan struct{} // closed when run has returned
	cancel   context.CancelFunc
}

func (r *relayed) run(ctx context.Context, reach func() (net.Conn, error)) {
	defer close(r.ended)
	r.Conn, r.err = reach()
	close(r.reached)
	if r.err != nil {
		return
	}
	defer r.Conn.Close()
	defer context.AfterFunc(ctx, func() { r.Conn.Close() })() // also ends a blocked Write
	for {
		select {
		case <-ctx.Done():
			return
		case b := <-r.unsent:
			if _, err := r.Conn.Write(b); err != nil {
				return
			}
		}
	}
}

// Write implements net.Conn.
func (r *relayed) Write(b []byte) (int, error) {
	select {
	case r.unsent <- slices.Clone(b):
	default:
	}
	return len(b), nil
}

// Read implements net.Conn.
func (r *relayed) Read(b []byte) (int, error) {
	<-r.reached
	if r.err != nil {
		return 0, r.err
	}
	return r.Conn.Read(b)
}

// Close implements net.Conn.
func (r *relayed) Close() error {
	r.cancel()
	<-r.ended
	return nil
}
