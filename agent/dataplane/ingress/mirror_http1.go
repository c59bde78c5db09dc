package ingress

import (
	"context"
	"io"
	"net"
	"net/http"
)

// copyHTTP1 is the copy of a request as a task gets it by HTTP/1.
type copyHTTP1 struct {
	head   []byte // including its empty line
	toHead bool   // the method is HEAD
	safe   bool   // it may be sent twice
}

// duplicate returns the copy of the request whose head, of this size, starts x.out. It returns nil if the
// request isn't copied, or was already.
func (x *exchange) duplicate(size int) *duplicate {
	if x.copy != nil {
		return nil // this is a retry, and an earlier attempt has made the copy
	}
	if x.asset.stage == searching {
		return nil // the request has had its chance to be copied
	}
	if x.backend.mirrorShare.Load() == nil || x.request.upgrades { // what follows an upgrade can't be mirrored
		return nil
	}
	d := x.mirror.take(x.backend, string(x.request.method))
	x.copy = d
	if d == nil {
		return nil
	}
	if b := x.request.body; b.ends == byLength && !d.fits(b.length) {
		return nil
	}
	w := &copyHTTP1{toHead: string(x.request.method) == http.MethodHead, safe: x.request.isSafe()}
	w.head = append(append([]byte(nil), x.out[:size-len(crlf)]...), copyMark+": true\r\n\r\n"...)
	d.roundTrip = w.roundTrip
	return d
}

// roundTrip sends the copy, and returns the status of the response and how to read the rest.
func (w *copyHTTP1) roundTrip(ctx context.Context, d *duplicate) (status int, rest func() error, err error) {
	secure := d.backend.taskTLS.Load()
	if idle := d.pool.take(portOf(d.target, secure), w.safe); idle != nil {
		status, rest, failed := w.sendOn(ctx, d, idle)
		if failed == nil {
			return status, rest, nil
		}
		if failed.kind == badResponse || !w.safe {
			return 0, nil, failed
		}
		// The task may have closed the idle connection at that moment, so a new one is tried.
	}
	u, err := d.pool.open(ctx, d.target, secure)
	if err != nil {
		return 0, nil, unreachable(d.target, err)
	}
	status, rest, failed := w.sendOn(ctx, d, u)
	if failed != nil {
		return 0, nil, failed
	}
	return status, rest, nil
}

// sendOn is roundTrip on one connection, which it closes after a failure.
func (w *copyHTTP1) sendOn(ctx context.Context, d *duplicate, u *upstream) (int, func() error, *failure) {
	stop := context.AfterFunc(ctx, func() { u.Close() })
	parts := net.Buffers{w.head}
	if len(d.body) > 0 {
		parts = append(parts, d.body)
	}
	_, _ = parts.WriteTo(u.Conn) // a task that doesn't read it may still have answered
	r, failed := w.response(u)
	if failed != nil {
		stop()
		u.Close()
		return 0, nil, failed
	}
	return r.status, func() error { return d.discard(u, r, stop) }, nil
}

// response reads heads up to that of the final response.
func (w *copyHTTP1) response(u *upstream) (*response, *failure) {
	for {
		b, failed := u.peekHead(func() {})
		if failed != nil {
			return nil, failed
		}
		r := new(response)
		if problem := r.parse(b, w.toHead); problem != "" || r.status == http.StatusSwitchingProtocols {
			return nil, broken(u.task, problem)
		}
		_, _ = u.in.Discard(len(b))
		if r.status >= 200 {
			return r, nil
		}
	}
}

// discard reads the rest of a response, and keeps its connection if it can take another request.
func (m *mirror) discard(u *upstream, r *response, stop func() bool) error {
	p := bodyCopier{from: u.Conn, in: u.in, to: io.Discard}
	err := p.copy(r.body)
	wasCanceled := !stop() // the end of the copy's context has closed the connection
	if wasCanceled || err != nil || r.closesConn {
		u.Close()
		return err
	}
	m.pool.put(u, r.keepAliveTimeout)
	return nil
}
