package ingress

import (
	"errors"
	"io"
	"net/http"
	"strings"
)

// countHTTP2 counts the body of an HTTP/2 request, and returns what counts its response. endHTTP2 must follow.
func (r *record) countHTTP2(w http.ResponseWriter, q *http.Request) http.ResponseWriter {
	if q.Body != http.NoBody {
		q.Body = &countedBody{q.Body, &r.received}
	}
	return &countedResponse{ResponseWriter: w, record: r, request: q}
}

// endHTTP2 adds the request to the log.
func (r *record) endHTTP2(q *http.Request) {
	if q.Context().Err() != nil {
		r.failure = errGone // it replaces the errors that follow from the client's leaving
	}
	r.end()
}

// countedBody is the body of an HTTP/2 request.
type countedBody struct {
	io.ReadCloser
	count *byteCounter
}

// Read implements io.Reader.
func (c *countedBody) Read(b []byte) (int, error) {
	n, err := c.ReadCloser.Read(b)
	c.count.add(n)
	return n, err
}

// countedResponse is the response to an HTTP/2 request.
type countedResponse struct {
	http.ResponseWriter
	record  *record
	request *http.Request
}

// Unwrap is for http.ResponseController.
func (c *countedResponse) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (c *countedResponse) WriteHeader(status int) {
	hasClientLeft := c.request.Context().Err() != nil // then the log gets statusGone instead
	if status >= http.StatusOK && !hasClientLeft {
		c.record.noteResponse(status, c.record.Task)
	}
	c.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (c *countedResponse) Write(b []byte) (int, error) {
	n, err := c.ResponseWriter.Write(b)
	if c.request.Method != http.MethodHead { // net/http discards that body
		c.record.sent.add(n)
	}
	return n, err
}

// outcomeField is a header field with which http1 tells the translator what became of a request: "error TEXT", or
// "task ID" if the request may be logged. Clients don't get it.
const outcomeField = "X-Orch-Outcome"

// noteTranslated records what the response of the translator says, and removes that from the response.
func (r *record) noteTranslated(a *http.Response) {
	all := a.Header[outcomeField]
	if len(all) == 0 {
		return
	}
	delete(a.Header, outcomeField)
	if r == nil {
		return
	}
	r.Task = strings.TrimPrefix(all[len(all)-1], "task ")
	a.Body = &recordedBody{a.Body, r}
}

// recordedBody is the body of a response by the translator.
type recordedBody struct {
	io.ReadCloser
	record *record
}

// Read implements io.Reader.
func (b *recordedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		b.record.noteFailure(broken(b.record.Task, "sent an invalid response body"))
	}
	return n, err
}
