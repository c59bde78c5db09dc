package ingress

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"orch/agent/dataplane/rules"
)

// This file decides, for HTTP/1 and HTTP/2 alike, what a client gets when no task responds.

// refusal is the reason why a client's request isn't forwarded.
type refusal struct {
	status int
	text   string
	// As in rules.Answer:
	fields      []string
	body        []byte
	contentType string

	keepsConn bool // the client's connection can take another request, which it can't after a malformed one
}

// Error implements error.
func (r *refusal) Error() string { return r.text }

// refusalOf returns the refusal that sends a rule's answer.
func refusalOf(a *rules.Answer) *refusal {
	return &refusal{
		status: a.Status, text: a.Text, fields: a.Fields, body: a.Body, contentType: a.ContentType,
		keepsConn: a.Status != http.StatusMisdirectedRequest, // the client has to connect again
	}
}

// reply is a response that a node makes itself.
type reply struct {
	status int
	fields []string // lines, including those that describe the body
	body   []byte
}

// pageUse says whether a client gets the error pages of its rule. They are of no use to a gRPC client.
type pageUse bool

const (
	withErrorPages    pageUse = true
	withoutErrorPages pageUse = false
)

// replyTo returns the response to a request that failed. Its body is the refusal's own, or else an error page, or else
// a line of text. The rule may be nil.
func replyTo(err error, rule *rules.Rule, pages pageUse) reply {
	r := reply{status: statusOf(err)}
	contentType := ""
	if refused, ok := errors.AsType[*refusal](err); ok {
		r.fields = append(r.fields, refused.fields...)
		r.body = refused.body
		contentType = refused.contentType
	}
	if r.status == http.StatusNoContent || r.status == http.StatusNotModified { // RFC 9110, section 6.4.1
		r.body = nil
		return r
	}
	if r.body == nil && rule != nil && pages == withErrorPages {
		if p := rule.Page(r.status); p != nil {
			r.body, contentType = p.Content, p.ContentType
		}
	}
	if r.body == nil {
		r.body = []byte(publicText(err, rule) + "\n")
		contentType = rules.PlainText
	}
	if contentType != "" {
		r.fields = append(r.fields, "Content-Type: "+contentType, "X-Content-Type-Options: nosniff")
	}
	r.fields = append(r.fields, "Content-Length: "+strconv.Itoa(len(r.body)))
	return r
}

// reply is replyTo with the fields that the route adds.
func (to *route) reply(err error, pages pageUse) reply {
	r := replyTo(err, to.rule, pages)
	to.admission.changeReply(&r)
	return r
}

// publicText returns what a client may know about a failure. The clients of a route learn nothing about tasks, as the
// access log has that. A published port has no such log, so its clients get the reason.
func publicText(err error, rule *rules.Rule) string {
	if rule == nil {
		return err.Error()
	}
	var refused *refusal
	switch status := statusOf(err); {
	case status == http.StatusBadGateway:
		return "the service sent no valid response"
	case status == http.StatusGatewayTimeout:
		return "the service did not answer in time"
	case status == http.StatusServiceUnavailable && !errors.As(err, &refused): // a refusal's text is for clients
		return "the service is not available"
	}
	return err.Error()
}

// head appends the HTTP/1 head, without its empty line.
func (r reply) head(out []byte) []byte {
	out = strconv.AppendInt(append(out, "HTTP/1.1 "...), int64(r.status), 10)
	out = append(append(append(out, ' '), http.StatusText(r.status)...), crlf...)
	for _, line := range r.fields {
		out = append(append(out, line...), crlf...)
	}
	return out
}

// write sends the response to an HTTP/2 client.
func (r reply) write(w http.ResponseWriter) {
	suppressDefaults(w.Header(), "Content-Type", "Date")
	for _, line := range r.fields {
		name, value, _ := strings.Cut(line, ":")
		w.Header().Add(name, strings.TrimSpace(value))
	}
	if r.status == http.StatusMisdirectedRequest {
		w.Header().Set("Connection", "close") // makes net/http send GOAWAY
	}
	w.WriteHeader(r.status)
	_, _ = w.Write(r.body) // the client may have left
}

// write sends the response to an HTTP/2 request that tasks don't get.
func (r *refusal) write(w http.ResponseWriter, q *http.Request, to *route) {
	pages := withErrorPages
	if isGRPC(q) {
		pages = withoutErrorPages
	}
	to.reply(r, pages).write(w)
}

// translatorError is a failure in the translator.
type translatorError struct {
	status int
	text   string
}

// Error implements error.
func (r *translatorError) Error() string { return r.text }

// failureIn returns the failure that a response of the translator stands for, and then closes the response. It returns
// nil if a task has responded.
func failureIn(a *http.Response) error {
	all := a.Header[outcomeField]
	if len(all) == 0 || a.StatusCode < http.StatusBadRequest {
		return nil
	}
	text, failed := strings.CutPrefix(all[len(all)-1], "error ")
	if !failed {
		return nil
	}
	a.Body.Close()
	return &translatorError{status: a.StatusCode, text: text}
}
