package rules

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// The protocol of forward_auth is that of Traefik (pkg/middlewares/auth/forward.go) and Caddy
// (modules/caddyhttp/reverseproxy/forwardauth): a GET request without a body describes the client's request. A 2xx
// response admits it, and the client gets any other one.

// hopFields concern one connection, or the framing of one message. Proxy-Authorization and Proxy-Authenticate aren't
// among them, as the authentication service acts for the proxy.
var hopFields = []string{
	"connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade",
}

// withheldFields of a request would change how the authentication service responds, or who it takes the client for.
var withheldFields = []string{
	"accept-encoding", "expect", "if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since",
	"range", "client-cert", "client-cert-chain", "forwarded", "x-real-ip", "x-orch-cluster", "x-orch-portal",
}

// AuthHeader returns the header of the request that asks the authentication service about a client's request.
func (r *Rule) AuthHeader(q *Request, method string, sent http.Header) http.Header {
	const maxOwnFields = 8 // the calls of set below, whose values share one allocation
	h := make(http.Header, len(sent)+maxOwnFields)
	all := make([]string, 0, maxOwnFields)
	set := func(name, value string) {
		all = append(all, value)
		h[name] = slices.Clip(all[len(all)-1:])
	}
	set("User-Agent", "") // or net/http would add its own
	for name, values := range sent {
		if r.isSentToAuthService(name) {
			h[name] = values
		}
	}
	set("X-Forwarded-Proto", "http")
	if q.Secure {
		set("X-Forwarded-Proto", "https")
	}
	var lower [maxHostname]byte // the service's rules must see the name by which this rule was found
	port := q.Host[len(withoutPort(q.Host)):]
	set("X-Forwarded-Host", string(hostname(lower[:0], q.Host))+string(port))
	set("X-Forwarded-Method", method)
	set("X-Forwarded-Uri", string(q.Target))
	set("X-Forwarded-For", q.Client)
	set("X-Real-Ip", q.Client)
	if name, value, ok := strings.Cut(string(r.Certificate(q.Peer)), ": "); ok {
		h.Set(name, value)
	}
	if r.ForwardAuth.Url != "" {
		h[checkField] = append(slices.Clip(sent[checkField]), r.Name) // even if copy_headers names it
	}
	return h
}

// isSentToAuthService reports whether the authentication service gets a field of the client's request.
func (r *Rule) isSentToAuthService(name string) bool {
	if isAmong(name, hopFields) || isAmong(name, withheldFields) {
		return false
	}
	if startsLike(name, "x-forwarded-") || startsLike(name, "x-original-") {
		return false // with these, a client could have another request checked than the one that it sends
	}
	// The fields of copy_headers come from the service, not from clients. It needs their credentials in any case.
	isCredential := name == "Authorization" || name == "Proxy-Authorization" || name == "Cookie"
	return isCredential || !r.Copies(name)
}

// checkField names the rules for which a request to the URL of a forward_auth is the check.
const checkField = "X-Orch-Forward-Auth"

// AuthLoop returns the answer to a request that is this rule's own check, which would need another one without end. It
// returns nil for other requests.
func (r *Rule) AuthLoop(sent http.Header) *Answer {
	if !slices.Contains(sent[checkField], r.Name) {
		return nil
	}
	return &Answer{Status: http.StatusLoopDetected, Text: "the url of forward_auth leads back to the route that it " +
		"protects: give its path a route without forward_auth"}
}

// Copies reports whether tasks get a field only from the authentication service, never from the client.
func (r *Rule) Copies(name string) bool { return isAmong(name, r.ForwardAuth.GetCopyHeaders()) }

// Admission returns what a 2xx response of the authentication service adds to the request that tasks get, and to the
// response that the client gets.
func (r *Rule) Admission(h http.Header) (request, response []string) {
	request = linesOf(h, func(name string) bool {
		return slices.ContainsFunc(r.ForwardAuth.CopyHeaders, func(n string) bool { return strings.EqualFold(n, name) })
	})
	response = linesOf(h, func(name string) bool { return name == "Set-Cookie" })
	if response != nil {
		// The task doesn't know that its response carries a session, and may let shared caches store it.
		response = append(response, "Cache-Control: private")
	}
	return request, response
}

// Denial returns the answer that passes any other response of the authentication service on to the client.
func (r *Rule) Denial(status int, h http.Header, body []byte) *Answer {
	return &Answer{
		Status: status, Text: fmt.Sprintf("the authentication service responded with status %d", status),
		Body:        append([]byte{}, body...), // never nil, or the node would send a text of its own
		ContentType: h.Get("Content-Type"),
		Fields:      linesOf(h, r.isSentWithDenial),
	}
}

// isSentWithDenial reports whether the client gets a field of the authentication service's response.
func (r *Rule) isSentWithDenial(name string) bool {
	isSetByNode := name == "Content-Type" || name == "X-Content-Type-Options" || r.ReplacesCors(name)
	isInvalid := strings.Contains(name, " ") // net/http accepts such names
	return !isAmong(name, hopFields) && !isSetByNode && !isInvalid
}

func linesOf(h http.Header, wanted func(name string) bool) (lines []string) {
	names := make([]string, 0, 16)
	for name := range h {
		if wanted(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		for _, value := range h[name] {
			lines = append(lines, name+": "+value)
		}
	}
	return lines
}

// isAmong reports whether an application may take a field's name for one of these.
func isAmong(name string, names []string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return len(n) == len(name) && startsLike(name, n) })
}

// startsLike reports whether a field's name has a prefix in any spelling. CGI and its descendants ignore the case, and
// turn punctuation into "_".
func startsLike(name, prefix string) bool {
	fold := func(c byte) byte {
		switch {
		case '0' <= c && c <= '9':
			return c
		case 'a' <= c|0x20 && c|0x20 <= 'z': // this bit turns an ASCII letter into lower case
			return c | 0x20
		}
		return '_'
	}
	for i := range len(prefix) {
		if i == len(name) || fold(name[i]) != fold(prefix[i]) {
			return false
		}
	}
	return true
}
