package ingress

import (
	"bytes"
	"net/http"
	"slices"

	"orch/agent/dataplane/rules"
)

// request is the head of an HTTP/1 request. Its parts are slices of what was read.
type request struct {
	headers
	method, target []byte
	authority      []byte // the requested host; may be empty
	isHTTP10       bool   // HTTP/1.0
	isLast         bool   // the client's connection closes after the response
	body           framing
	upgrades       bool // the client asks for another protocol
}

var (
	errRequestLine = &refusal{status: http.StatusBadRequest, text: "invalid request line"}
	errVersion     = &refusal{status: http.StatusHTTPVersionNotSupported, text: "unsupported HTTP version"}
	errConnect     = &refusal{status: http.StatusMethodNotAllowed, text: "CONNECT is not supported"}
	errFields      = &refusal{status: http.StatusBadRequest, text: "invalid header field"}
	errHost        = &refusal{status: http.StatusBadRequest, text: "missing or invalid Host header"}
	errFraming     = &refusal{status: http.StatusBadRequest, text: "conflicting Content-Length and Transfer-Encoding"}
	errCoding      = &refusal{status: http.StatusNotImplemented, text: "unsupported transfer encoding"}
	errHeadSize    = &refusal{status: http.StatusRequestHeaderFieldsTooLarge, text: "request header too large"}
	errChunk       = &refusal{status: http.StatusBadRequest, text: "invalid chunked body"}
	errBodySize    = &refusal{status: rules.TooLarge.Status, text: rules.TooLarge.Text}
	errSlow        = &refusal{status: http.StatusRequestTimeout, text: "the request body did not arrive in time"}
)

// parse parses a complete head, including its empty line.
func (r *request) parse(b []byte) *refusal {
	*r = request{headers: r.headers}
	line, rest := cutLine(b)
	if refused := r.parseLine(line); refused != nil {
		return refused
	}
	if !r.read(withoutEnd(rest)) {
		return errFields
	}
	if r.authority == nil {
		r.authority = r.host
	}
	switch {
	case r.hosts > 1, r.hosts == 0 && !r.isHTTP10: // only HTTP/1.0 may leave it out (RFC 9112, section 3.2)
		return errHost
	case !consistsOf(&hostname, r.host), !consistsOf(&hostname, r.authority):
		return errHost
	case r.codings > 0 && (r.lengths > 0 || r.isHTTP10):
		return errFraming // servers disagree on where such a body ends, which allows request smuggling
	case r.codings > 1, r.codings == 1 && !r.chunked:
		return errCoding
	case r.chunked:
		r.body = framing{ends: byChunks}
	default:
		r.body = framing{length: max(0, r.length)}
	}
	r.isLast = r.close || (r.isHTTP10 && !r.keepAlive)
	r.upgrades = r.upgrade && !r.isHTTP10 && len(r.protocol) > 0
	eachToken(r.protocol, func(t []byte) {
		if equalFold(t, "h2c") {
			r.upgrades = false // HTTP/2 is per hop, and its requests would pass through a tunnel unchecked
		}
	})
	return nil
}

func (r *request) parseLine(line []byte) *refusal {
	var version []byte
	var ok bool
	r.method, line, ok = bytes.Cut(line, space)
	if !ok {
		return errRequestLine
	}
	r.target, version, ok = bytes.Cut(line, space)
	if !ok || len(version) != versionSize || !bytes.HasPrefix(version, []byte("HTTP/")) {
		return errRequestLine
	}
	if !isHTTP1Version(version) {
		return errVersion
	}
	r.isHTTP10 = string(version) == "HTTP/1.0"
	if refused := checkLine(r.method, r.target); refused != nil {
		return refused
	}
	if isLocalTarget(r.method, r.target) {
		return nil
	}
	return r.splitAbsoluteTarget()
}

const versionSize = len("HTTP/1.1")

// isHTTP1Version reports whether a text of versionSize bytes is "HTTP/1." and a digit.
func isHTTP1Version(version []byte) bool {
	minor := version[versionSize-1]
	return string(version[:versionSize-1]) == "HTTP/1." && '0' <= minor && minor <= '9'
}

// splitAbsoluteTarget handles a target such as "http://host/path", whose host takes precedence over the Host field.
func (r *request) splitAbsoluteTarget() *refusal {
	if len(r.target) < len(scheme) || !bytes.EqualFold(r.target[:len(scheme)], scheme) {
		return errRequestLine
	}
	url := r.target[len(scheme):]
	end := bytes.IndexAny(url, "/?#")
	if end < 0 {
		end = len(url)
	}
	r.authority, r.target = url[:end], url[end:]
	switch {
	case end == 0:
		return errRequestLine
	case len(r.target) == 0 || r.target[0] != '/':
		r.target = append([]byte("/"), r.target...)
	}
	return nil
}

// checkLine refuses the methods and targets that neither protocol forwards.
func checkLine(method, target []byte) *refusal {
	isInvalid := func(c byte) bool { return c <= ' ' || c == 0x7f }
	switch {
	case len(method) == 0, !consistsOf(&token, method), slices.ContainsFunc(target, isInvalid):
		return errRequestLine
	case string(method) == http.MethodConnect:
		return errConnect
	}
	return nil
}

// isLocalTarget reports whether a target is valid without a scheme and a host.
func isLocalTarget(method, target []byte) bool {
	if string(target) == "*" {
		return string(method) == http.MethodOptions
	}
	return len(target) > 0 && target[0] == '/'
}

var (
	space  = []byte(" ")
	scheme = []byte("http://")
)

// isSafe reports whether the request may be sent twice: it changes nothing, and has no body to
// repeat.
func (r *request) isSafe() bool {
	return r.body.isEmpty() && isSafeMethod(string(r.method))
}

// isSafeMethod reports whether a request of this method changes nothing.
func isSafeMethod(method string) bool {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return false
}

// write appends the head as the task gets it.
func (r *request) write(out []byte, to *route) []byte {
	out = append(append(out, r.method...), ' ')
	out = append(append(out, r.target...), " HTTP/1.1\r\nHost: "...)
	out = append(append(out, r.authority...), crlf...)
	out = r.headers.write(out)
	if r.trailers {
		out = append(out, "TE: trailers\r\n"...)
	}
	if r.upgrades {
		out = append(append(append(out, "Connection: Upgrade\r\nUpgrade: "...), r.protocol...), crlf...)
	}
	for i, value := range [...][]byte{[]byte(to.from.address), r.authority, []byte(to.from.scheme)} {
		if name := clientFields[i]; !r.isPrepared && !to.rule.Reserves([]byte(name)) {
			out = append(append(out, name...), ": "...)
			out = append(append(out, value...), crlf...)
		}
	}
	return append(out, crlf...)
}

// withoutEnd returns the fields of a head without the empty line.
func withoutEnd(fields []byte) []byte {
	fields = bytes.TrimSuffix(fields, []byte("\n"))
	return bytes.TrimSuffix(fields, []byte("\r"))
}
