package ingress

import (
	"context"
	"errors"
	"net/http"
	"time"

	"orch/engine/api"
)

const (
	maxResponseHead = 64 << 10 // maximum size of a response's head in bytes
	// lingerTimeout is how long a client may keep sending after an early response: if its
	// connection is closed at once, it may not read the response.
	lingerTimeout = 2 * time.Second
)

// serve forwards a request and its response. It reports whether the connection can take another request.
func (x *exchange) serve(ctx context.Context) (reusable bool) {
	x.body, x.copy = nil, nil
	x.hasWholeBody = x.request.body.ends == byLength && int64(len(x.in)) >= x.request.body.length
	if refused := x.choose(ctx); refused != nil {
		return x.respondWithError(refused)
	}
	defer x.visit.end()
	x.account = account{}
	target, err := x.backend.forward(ctx, x, &x.account)
	x.visit.dequeue()
	if err == nil && x.asset.withholds(x.response.status) {
		target, err = x.searchAsset(ctx, target)
	}
	if err == nil {
		err = x.respond(target)
	}
	mustClose := ctx.Err() != nil || errors.Is(err, errGone)
	if err != nil && !mustClose {
		return x.respondWithError(err)
	}
	x.record.noteFailure(err)
	x.record.end()
	if mustClose {
		return false
	}
	if x.request.isLast {
		if !x.hasWholeBody {
			x.linger()
		}
		return false
	}
	if x.hasWholeBody {
		x.in = x.in[x.request.body.length:] // a pipelined request may follow the body
	}
	return true
}

// send implements attempt.
func (x *exchange) send(ctx context.Context, target *api.Target) (status int, err error) {
	secure := x.backend.taskTLS.Load()
	u := x.pool.candidate(portOf(target, secure), x.request.isSafe())
	for {
		isReused := u != nil
		if u == nil {
			if u, err = x.pool.open(ctx, target, secure); err != nil {
				return 0, unreachable(target, err)
			}
		}
		failed := x.roundTrip(u, isReused)
		if failed == nil {
			x.upstream = u
			return x.response.status, nil
		}
		u.Close()
		if why := x.watch.end(); why != nil {
			return 0, why // the watch has closed the connection, and the failure only follows from that
		}
		if failed == staleConn { // nothing was sent, so even a request that isn't safe can use the next connection
			u = x.pool.candidate(portOf(target, secure), x.request.isSafe())
			continue
		}
		if !isReused || failed.kind == badResponse || !x.request.isSafe() {
			return 0, failed
		}
		u = nil // the task may have closed an idle connection at that moment: try a new one
	}
}

func (x *exchange) isSafe() bool        { return x.request.isSafe() }
func (x *exchange) hasClientGone() bool { return hasHungUp(x.client) }
func (x *exchange) isMirrored() bool    { return x.copy.exists() }

func (x *exchange) hasRetryAfter() bool { return x.response.Get("Retry-After") != "" }

// staleConn means that a request wasn't sent, as the task has closed a kept connection or sent something on it.
var staleConn = new(failure)

// roundTrip sends the request and reads the head of the response. isReused means that the connection has been idle.
func (x *exchange) roundTrip(u *upstream, isReused bool) *failure {
	x.out = x.request.write(x.out[:0], &x.route)
	head := len(x.out)
	if x.hasWholeBody {
		x.out = append(x.out, x.in[:x.request.body.length]...)
	}
	x.watch.begin(u)
	// Most requests take a shortcut that checks the connection, writes and waits in one step, which saves a system
	// call. As it waits for the response, it can't be used if an upload or a mirrored copy has to follow the write.
	endsWithWrite := x.hasWholeBody && x.backend.mirrorShare.Load() == nil
	if isReused && u.direct != nil && endsWithWrite {
		x.watch.expect(x.limits.Silence)
		if !u.direct.request(x.out) {
			return staleConn
		}
		return x.readResponseHeads(u)
	}
	if isReused && !u.isQuiet() {
		return staleConn
	}
	_, _ = u.Write(x.out) // a task that doesn't read it may still have answered
	dup := x.duplicate(head)
	if x.hasWholeBody {
		dup.write(x.out[head:])
		dup.send()
		x.watch.expect(x.limits.Silence)
	} else {
		x.body = x.upload(u, dup)
	}
	return x.readResponseHeads(u)
}

// readResponseHeads reads heads up to that of the final response, which x.out then holds as the client gets
// it. Informational responses before it are forwarded.
func (x *exchange) readResponseHeads(u *upstream) *failure {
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
		if x.isTranslator {
			r.hideFields()
		}
		if r.status < 200 && !switches {
			x.forwardInformational(u, len(b))
			continue
		}
		if x.asset.withholds(r.status) {
			return nil // the head stays in the buffer until searchAsset has chosen a response
		}
		x.record.noteResponse(r.status, u.task)
		if x.asset.stage != foundElsewhere { // an asset must not move its client to another version
			x.backend.stick(x, &r.headers, u.task, x.from.scheme)
		}
		if x.reportsOutcome() {
			r.lines = append(r.lines, []byte(outcomeField+": task "+u.task))
		}
		x.out = x.finalHead(x.out[:0])
		_, _ = u.in.Discard(len(b)) // last, as the fields are slices of this buffer
		return nil
	}
}

// forwardInformational passes on a response such as "100 Continue", whose head takes size bytes of the task's buffer.
func (x *exchange) forwardInformational(u *upstream, size int) {
	x.out = append(x.response.write(x.out[:0]), crlf...)
	_, _ = u.in.Discard(size)
	if !x.request.isHTTP10 { // HTTP/1.0 has no informational responses
		_, _ = x.client.Write(x.out) // watch notices if the client has left
	}
	x.watch.expect(x.limits.Silence) // the task gets its full time again for the next response
}

// peekHead returns a complete head, which stays in the connection's buffer. If it arrives in parts, it calls
// started after the first one.
func (u *upstream) peekHead(started func()) ([]byte, *failure) {
	seen := 0 // how many bytes were searched for the end of the head
	for {
		_, err := u.in.Peek(seen + 1) // waits for more
		b, _ := u.in.Peek(u.in.Buffered())
		const begin = "HTTP/1."
		// Another protocol may never send an empty line, so it is recognized by its first bytes.
		if n := min(len(b), len(begin)); string(b[:n]) != begin[:n] {
			return nil, broken(u.task, "did not answer by HTTP/1")
		}
		size := headSize(b, seen)
		switch {
		case size > 0:
			return b[:size], nil
		case len(b) >= maxResponseHead:
			return nil, broken(u.task, "sent a response header that is too large")
		case err != nil && len(b) == 0:
			// The task needn't have closed it: the connection to another node also ends if that is cut off.
			return nil, unanswered(u.task, "sent no response before the connection to it ended")
		case err != nil:
			return nil, broken(u.task, "sent only a part of its response header before the connection to it ended")
		case len(b) == u.in.Size():
			u.grow()
		}
		if seen == 0 {
			started()
		}
		seen = len(b)
	}
}
