package ingress

import (
	"bytes"
	"net/http"
	"time"
)

// response is the head of a task's HTTP/1 response.
type response struct {
	headers
	status  int
	reason  []byte // with the space before it
	body    framing
	ends    bool          // the task's connection can't be reused
	keptFor time.Duration // how long the task keeps its connection open; 0: unknown
	encoder *encoder      // nil: the body is forwarded as it is
}

// parse parses a complete head, including its empty line. toHead means that the request's method
// was HEAD. It returns what is wrong with the head, or "".
func (r *response) parse(b []byte, toHead bool) (problem string) {
	*r = response{headers: r.headers}
	r.response = true
	line, rest := cutLine(b)
	if len(line) < 12 || string(line[:7]) != "HTTP/1." || line[7] < '0' || line[7] > '9' || line[8] != ' ' ||
		len(line) > 12 && line[12] != ' ' || !printable(line) {
		return "sent an invalid status line"
	}
	status, ok := decimal(line[9:12])
	if !ok || status < 100 {
		return "sent an invalid status line"
	}
	r.status, r.reason = int(status), line[12:]
	if !r.read(withoutEnd(rest)) {
		return "sent an invalid header field"
	}
	switch {
	case r.codings > 0 && r.lengths > 0:
		return "sent both Content-Length and Transfer-Encoding"
	case r.codings > 1, r.codings == 1 && !r.chunked:
		return "sent an unsupported Transfer-Encoding"
	}
	// Chunks are understood in HTTP/1.0, too, but a server that sends them may not frame its next response correctly.
	r.ends = r.close || line[7] == '0' && (!r.keepAlive || r.chunked)
	r.keptFor = keptFor(r.keepAliveFor)
	switch {
	case r.status < 200, r.status == http.StatusNoContent:
		r.drop(isFraming)
	case toHead, r.status == http.StatusNotModified:
	case r.chunked:
		r.body = framing{ends: byChunks}
	case r.length >= 0:
		r.body = framing{length: r.length}
		if r.lengths > 1 {
			r.once()
		}
	default:
		r.body, r.ends = framing{ends: byClose}, true
	}
	return ""
}

// once removes all but one of several equal Content-Length fields.
func (r *response) once() {
	seen := false
	r.drop(func(name []byte) bool {
		again := seen && is(name, "content-length")
		seen = seen || is(name, "content-length")
		return again
	})
}

// write appends the head as the client gets it, without the empty line.
func (r *response) write(out []byte) []byte {
	out = append(out, "HTTP/1.1 "...)
	out = append(out, byte('0'+r.status/100), byte('0'+r.status/10%10), byte('0'+r.status%10))
	out = append(append(out, r.reason...), crlf...)
	return r.headers.write(out)
}

func isFraming(name []byte) bool {
	f := fieldIn(name, true)
	return f == lengthField || f == codingField
}

// keptFor parses the timeout of a Keep-Alive field, as Apache and Node.js send it.
func keptFor(value []byte) (d time.Duration) {
	eachToken(value, func(t []byte) {
		if text, ok := bytes.CutPrefix(t, []byte("timeout=")); ok {
			if n, ok := decimal(text); ok && n < 1<<20 {
				d = time.Duration(n) * time.Second
			}
		}
	})
	return d
}
