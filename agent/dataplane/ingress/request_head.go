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
	old            bool   // HTTP/1.0
	last           bool   // the client's connection closes after the response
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
	case r.hosts > 1, r.hosts == 0 && !r.old, !only(&hostname, r.host), !only(&hostname, r.authority):
		return errHost
	case r.codings > 0 && (r.lengths > 0 || r.old):
		return errFraming
	case r.codings > 1, r.codings == 1 && !r.chunked:
		return errCoding
	case r.chunked:
		r.body = framing{ends: byChunks}
	default:
		r.body = framing{length: max(0, r.length)}
	}
	r.last = r.close || r.old && !r.keepAlive
	r.upgrades = r.upgrade && !r.old && len(r.protocol) > 0
	eachToken(r.protocol, func(t []byte) { r.upgrades = r.upgrades && !is(t, "h2c") }) // HTTP/2 is per hop
	return nil
}

func (r *request) parseLine(line []byte) *refusal {
	var version []byte
	var ok bool
	if r.method, line, ok = bytes.Cut(line, space); !ok {
		return errRequestLine
	}
	r.target, version, ok = bytes.Cut(line, space)
	if !ok || len(version) != 8 || !bytes.HasPrefix(version, []byte("HTTP/")) {
		return errRequestLine
	}
	if version[5] != '1' || version[6] != '.' || version[7] < '0' || version[7] > '9' {
		return errVersion
	}
	r.old = version[7] == '0'
	if refused := checkLine(r.method, r.target); refused != nil || isLocalTarget(r.method, r.target) {
		return refused
	}
	// An absolute URL: its host takes precedence over the Host field.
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
	case len(method) == 0, !only(&token, method), slices.ContainsFunc(target, isInvalid):
		return errRequestLine
	case string(method) == http.MethodConnect:
		return errConnect
	}
	return nil
}

// isLocalTarget reports whether a target is valid without a scheme and a host.
func isLocalTarget(method, target []byte) bool {
	return len(target) > 0 && target[0] == '/' || string(target) == "*" && string(method) == http.MethodOptions
}

var (
	space  = []byte(" ")
	scheme = []byte("http://")
)

// safe reports whether the request may be sent twice: it changes nothing, and has no body to
// repeat.
func (r *request) safe() bool {
	return r.body.empty() && safeMethod(string(r.method))
}

// safeMethod reports whether a request of this method changes nothing.
func safeMethod(method string) bool {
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
			out = append(append(append(append(out, name...), ": "...), value...), crlf...)
		}
	}
	return append(out, crlf...)
}

// withoutEnd returns the fields of a head without the empty line.
func withoutEnd(fields []byte) []byte {
	fields = bytes.TrimSuffix(fields, []byte("\n"))
	return bytes.TrimSuffix(fields, []byte("\r"))
}
