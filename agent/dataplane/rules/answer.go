package rules

import (
	"net/http"
	"time"
)

// Request is the part of a request that decides whether tasks get it.
type Request struct {
	Client        string // IP address
	Secure        bool   // the client uses HTTPS
	Host, Target  []byte // the target is the path with the query
	Authorization []byte
	Peer          *Peer  // nil: the connection didn't ask for a certificate
	Body          int64  // bytes; 0 if that isn't known yet
	Preflight     bool   // of CORS; see IsPreflight
	Cluster       string // identifies the sender, if the request is a check of forward_auth
}

// Answer is the response to a request that tasks don't get.
type Answer struct {
	Status int
	Fields []string // header fields of the response, such as "Location: ..."; none may describe the body
	Text   string   // the reason, for the access log, and for the client unless there is a body or an error page
	// Body, unless it is nil, is sent as it is, with ContentType if that isn't empty.
	Body        []byte
	ContentType string
}

// Unknown is the answer to requests that no rule takes.
var Unknown = &Answer{Status: http.StatusNotFound, Text: "no route for this host name and path"}

// Answer returns the answer to a request, or nil if tasks get it.
func (r *Rule) Answer(q *Request) *Answer {
	if !r.Admits(q.Client) {
		return &Answer{Status: http.StatusForbidden, Text: "this address may not send requests here"}
	}
	return r.AnswerAllowed(q)
}

// AnswerAllowed is Answer for a request from an address that the rule admits.
func (r *Rule) AnswerAllowed(q *Request) *Answer {
	for _, o := range r.stricter {
		if answer := o.Answer(q); answer != nil {
			return answer
		}
	}
	skipsRedirect := r.PlainOnly && q.Secure // the redirect to HTTPS doesn't apply to a client that uses it
	switch {
	case r.Redirect != "" && !skipsRedirect:
		// 308 keeps the method, so that a POST stays one.
		return &Answer{
			Status: http.StatusPermanentRedirect, Fields: []string{"Location: " + r.location(q)}, Text: "moved",
		}
	case r.Passthrough:
		// Tasks terminate TLS for this host name, so a request that the node can read came over the wrong connection.
		return &Answer{Status: http.StatusMisdirectedRequest, Text: "this connection was made for another host name: " +
			"connect again, by TLS with this one (SNI)"}
	case r.maintenance.stops(q.Client):
		return r.maintenance.answer
	}
	if r.clients != nil {
		if refused := r.clients.refusal(q.Peer, time.Now()); refused != nil {
			return refused
		}
	}
	if q.Preflight && r.setsCors() { // before passwords, as browsers send none with a preflight request
		return Preflighted
	}
	if r.limiter != nil { // before passwords, so that it also limits guesses
		if refused := r.limiter.refusal(q.Client, time.Now()); refused != nil {
			return refused
		}
	}
	switch {
	case r.login != nil && !r.Exempts(q) && !r.login.admits(q.Authorization):
		return &Answer{
			Status: http.StatusUnauthorized, Text: "a user name and password are needed",
			Fields: []string{`WWW-Authenticate: Basic realm="` + r.Host + `", charset="UTF-8"`},
		}
	case r.MaxBody > 0 && q.Body > r.MaxBody:
		return TooLarge
	case r.Closed:
		return &Answer{Status: http.StatusServiceUnavailable, Text: "the service is stopped"}
	}
	return nil
}

// TooLarge is the answer to a request whose body exceeds the rule's limit.
var TooLarge = &Answer{Status: http.StatusRequestEntityTooLarge, Text: "the request body is too large"}

// Admits reports whether a client at an IP address may send requests, or connect.
func (r *Rule) Admits(client string) bool {
	return len(r.Allow) == 0 || r.allow.Contain(client)
}
