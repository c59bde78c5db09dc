package ingress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"orch/engine/api"
)

const (
	answerMax = 64 << 10 // maximum size of a response's head in bytes
	// lingerFor is how long a client may keep sending after an early response: if its
	// connection is closed at once, it may not read the response.
	lingerFor = 2 * time.Second
)

// serve forwards a request and its response. It reports whether the connection can take another request.
func (x *exchange) serve(ctx context.Context) (reusable bool) {
	x.body, x.copy = nil, nil
	x.whole = x.request.body.ends == byLength && int64(len(x.in)) >= x.request.body.length
	if refused := x.choose(ctx); refused != nil {
		return x.fails(refused)
	}
	defer x.visit.end()
	target, err := x.to.forward(ctx, x)
	x.visit.answered()
	if err == nil {
		err = x.respond(target)
	}
	over := ctx.Err() != nil || errors.Is(err, errGone)
	if err == nil || over {
		x.record.fails(err)
		x.record.end()
	}
	switch {
	case over:
		return false
	case err != nil:
		return x.fails(err)
	case x.request.last:
		if !x.whole {
			x.linger()
		}
		return false
	case x.whole:
		x.in = x.in[x.request.body.length:]
	}
	return true
}

// send implements attempt.
func (x *exchange) send(ctx context.Context, target *api.Target) (status int, err error) {
	secure := x.to.secure.Load()
	u := x.kept.candidate(portOf(target, secure), x.request.safe())
	kept := u != nil
	for {
		if u == nil {
			if u, err = x.kept.open(ctx, target, secure); err != nil {
				return 0, unreachable(target, err)
			}
		}
		failed := x.ask(u, kept)
		if failed == nil {
			x.upstream = u
			return x.response.status, nil
		}
		u.Close()
		if why := x.watch.end(); why != nil {
			return 0, why
		}
		if failed == stale {
			u = x.kept.candidate(portOf(target, secure), x.request.safe())
			kept = u != nil
			continue
		}
		if !kept || failed.answered || !x.request.safe() {
			return 0, failed
		}
		u, kept = nil, false // the task may have closed an idle connection at that moment: try a new one
	}
}

func (x *exchange) safe() bool       { return x.request.safe() }
func (x *exchange) gone() bool       { return gone(x.client) }
func (x *exchange) duplicated() bool { return x.copy.exists() }

func (x *exchange) retriesLater() bool { return x.response.Get("Retry-After") != "" }

// stale means that a request wasn't sent, as the task has closed a kept connection or sent something on it.
var stale = new(failure)

// ask sends the request and reads the head of the response. kept means that the connection has been idle.
func (x *exchange) ask(u *upstream, kept bool) *failure {
	x.out = x.request.write(x.out[:0], &x.route)
	head := len(x.out)
	if x.whole {
		x.out = append(x.out, x.in[:x.request.body.length]...)
	}
	x.watch.begin(u)
	if kept && u.direct != nil && x.whole && x.to.share.Load() == nil { // nothing is left to do after the write
		x.watch.expect(x.limits.Silence)
		if !u.direct.request(x.out) {
			return stale
		}
		return x.heads(u)
	}
	if kept && !u.quiet() {
		return stale
	}
	_, _ = u.Write(x.out) // a task that doesn't read it may still have answered
	dup := x.duplicate(head)
	if x.whole {
		dup.write(x.out[head:])
		dup.send()
		x.watch.expect(x.limits.Silence)
	} else {
		x.body = x.upload(u, dup)
	}
	return x.heads(u)
}

// heads reads heads up to that of the final response, which x.out then holds as the client gets
// it. Informational responses before it are forwarded.
func (x *exchange) heads(u *upstream) *failure {
	for {
		b, failed := u.peekHead(func() { x.watch.expect(x.limits.Head) })
		if failed != nil {
			return failed
		}
		r := &x.response
		problem := r.parse(b, string(x.request.method) == http.MethodHead)
		switches := r.status == http.StatusSwitchingProtocols
		if problem == "" && switches && !x.request.upgrades {
			problem = "switched protocols without being asked"
		}
		if problem != "" {
			return broken(u.task, problem)
		}
		if x.inner {
			r.hideFields()
		}
		if r.status < 200 && !switches {
			x.out = append(r.write(x.out[:0]), crlf...)
			_, _ = u.in.Discard(len(b))
			if !x.request.old {
				_, _ = x.client.Write(x.out) // watch notices if the client has left
			}
			x.watch.expect(x.limits.Silence)
			continue
		}
		x.record.answers(r.status, u.task)
		x.to.stick(x, &r.headers, u.task, x.from.scheme)
		if x.reports() {
			r.lines = append(r.lines, []byte(outcomeField+": task "+u.task))
		}
		x.out = x.finalHead(x.out[:0])
		_, _ = u.in.Discard(len(b))
		return nil
	}
}

// finalHead appends the head as the client gets it, and decides whether the client's connection
// stays open.
func (x *exchange) finalHead(out []byte) []byte {
	x.watch.response()
	r, q := &x.response, &x.request
	r.encoder = x.changeResponse(r.status, &r.headers)
	if r.status == http.StatusSwitchingProtocols {
		out = append(r.write(out), "Connection: Upgrade\r\nUpgrade: "...)
		return append(append(out, r.protocol...), "\r\n\r\n"...)
	}
	if r.encoder != nil {
		r.drop(isFraming)
		r.lines = append(r.lines, []byte("Transfer-Encoding: chunked"))
	}
	if q.old && r.body.ends == byChunks {
		r.drop(isFraming)
		q.last = true
	}
	q.last = q.last || r.body.ends == byClose || x.body != nil && !x.body.ended.Load()
	q.last = q.last || x.inner && r.body == framing{ends: byLength} // see translator
	out = r.write(out)
	switch {
	case q.last:
		out = append(out, "Connection: close\r\n"...)
	case q.old:
		out = append(out, "Connection: keep-alive\r\n"...)
	}
	return append(out, crlf...)
}

// peekHead returns a complete head, which stays in the connection's buffer. If it arrives in parts, it calls
// started after the first one.
func (u *upstream) peekHead(started func()) ([]byte, *failure) {
	for seen := 0; ; {
		_, err := u.in.Peek(seen + 1)
		b, _ := u.in.Peek(u.in.Buffered())
		const begin = "HTTP/1."
		if n := min(len(b), len(begin)); string(b[:n]) != begin[:n] {
			return nil, broken(u.task, "did not answer by HTTP/1")
		}
		size := headSize(b, seen)
		switch {
		case size > 0:
			return b[:size], nil
		case len(b) >= answerMax:
			return nil, broken(u.task, "sent a response header that is too large")
		case err != nil && len(b) == 0:
			return nil, unanswered(u.task, "closed the connection without a response")
		case err != nil:
			return nil, broken(u.task, "closed the connection in the middle of the response header")
		case len(b) == u.in.Size():
			u.grow()
		}
		if seen == 0 {
			started()
		}
		seen = len(b)
	}
}

// respond forwards the response, whose head is in x.out, and releases the task as soon as it has
// sent everything.
func (x *exchange) respond(target *api.Target) error {
	u := x.upstream
	if x.response.status == http.StatusSwitchingProtocols {
		defer x.to.release(target)
		x.watch.end()
		x.tunnel(u)
		x.record.end()
		x.record = nil // the connection is over, which is no failure
		return errGone
	}
	x.down = passage{
		from: u.Conn, in: u.in, to: x.client, out: x.out, bare: x.request.old, count: x.record.toClient(),
	}
	err := x.copyResponse()
	x.out = x.down.out
	why := x.watch.end()
	if err == nil && x.uploaded(u) && !x.response.ends {
		x.kept.put(u, x.response.keptFor)
	} else {
		u.Close()
	}
	if err == nil {
		x.to.release(target)
		if x.flush() != nil {
			return errGone
		}
		return nil
	}
	defer x.to.release(target)
	if why != nil || errors.As(err, new(unwritten)) || x.gone() {
		x.record.fails(why)
		return errGone
	}
	x.to.broke(target, x.duplicated())
	failed := broken(u.task, "sent an invalid response body")
	if x.down.wrote {
		x.record.fails(failed)
		return errGone // the client notices that the response is incomplete
	}
	return failed
}

// flush writes the last part of a response. If the connection ends with it, both go into one packet.
func (x *exchange) flush() error {
	d := x.direct
	if x.secured != nil {
		d = x.secured.wire.direct
	} else if x.down.to == x.client {
		x.down.to = d
	}
	if !x.request.last || !x.whole {
		return x.down.flush()
	}
	d.more.Store(true)
	err := x.down.flush()
	_ = x.client.CloseWrite() // Close would drop what was held back if the client has sent more
	return err
}

// uploaded reports whether the task's connection can take another request.
func (x *exchange) uploaded(u *upstream) bool {
	if x.body == nil {
		return true
	}
	if !x.body.ended.Load() {
		return false
	}
	select {
	case <-x.body.done:
	case <-time.After(lookEvery): // the task doesn't read the rest
		u.Close()
		<-x.body.done
	}
	x.in = x.body.left()
	return !x.body.sink.closed
}

// fails responds with an error. It reports whether the connection can take another request.
func (x *exchange) fails(err error) (reusable bool) {
	var refused *refusal
	invalid := errors.As(err, &refused) && !refused.valid
	last := invalid || x.request.last || !x.whole || x.inner // see translator
	r := x.reply(err, true)
	out := r.head(nil)
	if x.fixed != nil {
		out = fmt.Appendf(out, "%s: error %s\r\n", outcomeField, err)
	}
	if last {
		out = append(out, "Connection: close\r\n"...)
	}
	out = append(out, crlf...)
	if string(x.request.method) != http.MethodHead {
		out = append(out, r.body...)
		x.record.toClient().add(len(r.body))
	}
	x.record.answers(r.status, "")
	x.record.fails(err)
	_, err = x.client.Write(out)
	x.record.end()
	if err != nil {
		return false
	}
	if last {
		x.linger()
		return false
	}
	x.in = x.in[x.request.body.length:]
	return true
}

// linger closes a connection whose client may still be sending.
func (x *exchange) linger() {
	_ = x.client.CloseWrite()
	defer time.AfterFunc(lingerFor, func() { x.client.Close() }).Stop()
	if x.body != nil {
		<-x.body.done
	}
	_ = x.client.SetReadDeadline(time.Time{})
	_, _ = io.Copy(io.Discard, x.client)
}

// tunnel copies in both directions after an upgrade.
func (x *exchange) tunnel(u *upstream) {
	defer u.Close()
	if !x.uploaded(u) {
		return
	}
	if x.whole {
		x.in = x.in[x.request.body.length:]
	}
	early, _ := u.in.Peek(u.in.Buffered())
	if _, err := x.client.Write(append(x.out, early...)); err != nil {
		return
	}
	x.record.toClient().add(len(early))
	if _, err := u.Write(x.in); err != nil {
		return
	}
	x.record.fromClient().add(len(x.in))
	_ = x.client.SetReadDeadline(time.Time{})
	x.front.splice(x.client, u.Conn, x.record.toClient(), x.record.fromClient())
}
