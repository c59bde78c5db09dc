package ingress

import (
	"bytes"
	"net/http"
	"time"
)

// response is the head of a task's HTTP/1 response.
type response struct {
	headers
	status           int
	reason           []byte // with the space before it
	body             framing
	closesConn       bool          // the task's connection can't be reused
	keepAliveTimeout time.Duration // how long the task keeps its connection open; 0: unknown
	encoder          *encoder      // nil: the body is forwarded as it is
}

// parse parses a complete head, including its empty line. toHead means that the request's method
// was HEAD. It returns what is wrong with the head, or "".
func (r *response) parse(b []byte, toHead bool) (problem string) {
	*r = response{headers: r.headers}
	r.kind = inResponse
	line, rest := cutLine(b)
	if !r.parseStatusLine(line) {
		return "sent an invalid status line"
	}
	if !r.read(withoutEnd(rest)) {
		return "sent an invalid header field"
	}
	switch {
	case r.codings > 0 && r.lengths > 0:
		return "sent both Content-Length and Transfer-Encoding"
	case r.codings > 1, r.codings == 1 && !r.chunked:
		return "sent an unsupported Transfer-Encoding"
	}
	r.closesConn = r.close
	isHTTP10 := string(line[:versionSize]) == "HTTP/1.0"
	// Chunks are understood in HTTP/1.0, too, but a server that sends them may not frame its next response correctly.
	if isHTTP10 && (!r.keepAlive || r.chunked) {
		r.closesConn = true
	}
	r.keepAliveTimeout = keepAliveTimeout(r.keepAliveFor)
	r.setFraming(toHead)
	return ""
}

// parseStatusLine parses a line such as "HTTP/1.1 200 OK", and reports whether it is valid. The reason is optional.
func (r *response) parseStatusLine(line []byte) bool {
	const statusEnd = len("HTTP/1.1 200")
	if len(line) < statusEnd || !isPrintable(line) {
		return false
	}
	if !isHTTP1Version(line[:versionSize]) || line[versionSize] != ' ' {
		return false
	}
	reason := line[statusEnd:]
	if len(reason) > 0 && reason[0] != ' ' {
		return false
	}
	status, ok := parseDecimal(line[versionSize+1 : statusEnd])
	if !ok || status < http.StatusContinue {
		return false
	}
	r.status, r.reason = int(status), reason
	return true
}

// setFraming determines where the body ends (RFC 9112, section 6.3).
func (r *response) setFraming(toHead bool) {
	switch {
	case r.status < http.StatusOK, r.status == http.StatusNoContent:
		r.drop(isFraming) // these have no body, and must not announce one
	case toHead, r.status == http.StatusNotModified:
		return // no body follows, but the fields stay, as they describe the one that a plain GET would have
	case r.chunked:
		r.body = framing{ends: byChunks}
	case r.length >= 0:
		r.body = framing{length: r.length}
	default:
		r.body = framing{ends: byClose}
		r.closesConn = true
	}
}

// write appends the head as the client gets it, without the empty line.
func (r *response) write(out []byte) []byte {
	out = append(out, "HTTP/1.1 "...)
	out = append(out, byte('0'+r.status/100), byte('0'+r.status/10%10), byte('0'+r.status%10))
	out = append(append(out, r.reason...), crlf...)
	return r.headers.write(out)
}

func isFraming(name []byte) bool {
	f := fieldIn(name, inResponse)
	return f == lengthField || f == codingField
}

// keepAliveTimeout parses the timeout of a Keep-Alive field, as Apache and Node.js send it.
func keepAliveTimeout(value []byte) (d time.Duration) {
	eachToken(value, func(t []byte) {
		if text, ok := bytes.CutPrefix(t, []byte("timeout=")); ok {
			const maxSeconds = 1 << 20 // far below what would overflow a Duration
			if n, ok := parseDecimal(text); ok && n < maxSeconds {
				d = time.Duration(n) * time.Second
			}
		}
	})
	return d
}
