package ingress

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"orch/engine/api"
)

// This file sends an HTTP/1 client its response.

// finalHead appends the head as the client gets it, and decides whether the client's connection
// stays open.
func (x *exchange) finalHead(out []byte) []byte {
	x.watch.markResponding()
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
	if q.isHTTP10 && r.body.ends == byChunks {
		// HTTP/1.0 has no chunks, so the client gets the bare content, which ends with the connection.
		r.drop(isFraming)
		q.isLast = true
	}
	if x.mustCloseAfterResponse() {
		q.isLast = true
	}
	out = r.write(out)
	switch {
	case q.isLast:
		out = append(out, "Connection: close\r\n"...)
	case q.isHTTP10:
		out = append(out, "Connection: keep-alive\r\n"...)
	}
	return append(out, crlf...)
}

// mustCloseAfterResponse reports whether the response leaves the client's connection unfit for another request.
func (x *exchange) mustCloseAfterResponse() bool {
	if x.response.body.ends == byClose {
		return true // nothing else tells the client where the body ends
	}
	if x.body != nil && !x.body.ended.Load() {
		return true // the task responds early, and the rest of the upload would be taken for the next request
	}
	return x.isTranslator && x.response.body.isEmpty() // see translator
}

// respond forwards the response, whose head is in x.out, and releases the task as soon as it has
// sent everything.
func (x *exchange) respond(target *api.Target) error {
	u := x.upstream
	if x.response.status == http.StatusSwitchingProtocols {
		defer x.backend.release(target)
		x.watch.end()
		x.tunnel(u)
		x.record.end()
		x.record = nil // the connection is over, which is no failure
		return errGone
	}
	x.download = bodyCopier{
		from: u.Conn, in: u.in, to: x.client, out: x.out, stripsChunks: x.request.isHTTP10, count: x.record.toClient(),
	}
	err := x.copyResponse()
	x.out = x.download.out
	why := x.watch.end()
	if err == nil && x.finishUpload(u) && !x.response.closesConn {
		x.pool.put(u, x.response.keepAliveTimeout)
	} else {
		u.Close()
	}
	if err == nil {
		x.backend.release(target)
		if x.flush() != nil {
			return errGone
		}
		return nil
	}
	defer x.backend.release(target)
	return x.handleIncompleteBody(err, why)
}

// handleIncompleteBody decides whose fault it is that a response's body wasn't copied. abortReason is why the watch has
// closed the task's connection, if it has. The result is errGone unless the client can still get an error response.
func (x *exchange) handleIncompleteBody(err, abortReason error) error {
	isClientsFault := abortReason != nil || errors.As(err, new(writeError)) || x.hasClientGone()
	if isClientsFault {
		x.record.noteFailure(abortReason)
		return errGone
	}
	x.account.countIncomplete()
	failed := broken(x.upstream.task, "sent an invalid response body")
	if x.download.hasWritten {
		x.record.noteFailure(failed)
		return errGone // the client notices that the response is incomplete
	}
	return failed
}

// flush writes the last part of a response. If the connection ends with it, both go into one packet.
func (x *exchange) flush() error {
	d := x.direct
	if x.secured != nil {
		d = x.secured.wire.direct
	} else {
		x.download.to = d // a cheaper way to the same socket, which TLS uses anyway
	}
	closesAtOnce := x.request.isLast && x.hasWholeBody // after an upload, the connection has to linger instead
	if !closesAtOnce {
		return x.download.flush()
	}
	d.isCorked.Store(true)
	err := x.download.flush()
	_ = x.client.CloseWrite() // Close would drop what was held back if the client has sent more
	return err
}

// finishUpload waits until the last part of the request's body is written, if the client has sent it. It reports
// whether the task got the whole body, so that its connection can take another request.
func (x *exchange) finishUpload(u *upstream) bool {
	if x.body == nil {
		return true
	}
	if !x.body.ended.Load() {
		return false
	}
	select {
	case <-x.body.done:
	case <-time.After(watchInterval): // the task doesn't read the rest
		u.Close()
		<-x.body.done
	}
	x.in = x.body.leftover()
	return !x.body.sink.closed
}

// respondWithError responds with an error. It reports whether the connection can take another request.
func (x *exchange) respondWithError(err error) (reusable bool) {
	last := x.mustCloseAfterError(err)
	r := x.reply(err, withErrorPages)
	out := r.head(nil)
	if x.fixed != nil { // the HTTP/2 side makes its own response from this, see failureIn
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
	x.record.noteResponse(r.status, "")
	x.record.noteFailure(err)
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

// mustCloseAfterError is mustCloseAfterResponse for a response that the node makes itself.
func (x *exchange) mustCloseAfterError(err error) bool {
	if refused, ok := errors.AsType[*refusal](err); ok && !refused.keepsConn {
		return true
	}
	if !x.hasWholeBody {
		return true // the rest of the upload would be taken for the next request
	}
	return x.request.isLast || x.isTranslator // see translator
}

// linger discards what a client still sends, for up to lingerTimeout. Closing a socket with unread data resets the
// connection, and the client could lose the response.
func (x *exchange) linger() {
	_ = x.client.CloseWrite()
	defer time.AfterFunc(lingerTimeout, func() { x.client.Close() }).Stop()
	if x.body != nil {
		<-x.body.done // the upload reads from the same connection
	}
	_ = x.client.SetReadDeadline(time.Time{})
	_, _ = io.Copy(io.Discard, x.client)
}

// tunnel copies in both directions after an upgrade.
func (x *exchange) tunnel(u *upstream) {
	defer u.Close()
	if !x.finishUpload(u) {
		return
	}
	if x.hasWholeBody {
		x.in = x.in[x.request.body.length:]
	}
	// Either side may have sent data of the new protocol right after its head. That is in the buffers, and goes first.
	early, _ := u.in.Peek(u.in.Buffered())
	if _, err := x.client.Write(append(x.out, early...)); err != nil {
		return
	}
	x.record.toClient().add(len(early))
	if _, err := u.Write(x.in); err != nil {
		return
	}
	x.record.fromClient().add(len(x.in))
	// A tunnel may last for days, and must not keep the task's read buffer, of which the response's fields are slices.
	u.in = nil
	x.response = response{headers: x.response.emptied()}
	_ = x.client.SetReadDeadline(time.Time{})
	x.front.splice(x.client, u.Conn, x.record.toClient(), x.record.fromClient())
}
