package leaderproxy

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

// Repeating returns a handler for the unary methods that a leader may leave to its successor. It repeats a request to
// next while the response says so, because not all clients do.
//
// For example, a leader that is asked to demote itself hands over, and responds with api.ReasonAgain. That response is
// held back, and the next attempt reaches the new leader.
func Repeating(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body []byte
		err := limitBody(r)
		if err == nil {
			body, err = io.ReadAll(r.Body)
		}
		if err != nil {
			_ = errorWriter.Write(w, r, err)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), 2*leaderTimeout)
		defer cancel()
		for {
			response := newBufferedResponse()
			next.ServeHTTP(response, withBody(r, body))
			// A forwarded request is repeated by the engine that has forwarded it.
			repeats := response.asksAgain() && !ca.Forwarded(r)
			if !repeats || !wake.Sleep(ctx, 5*pollEvery) { // after the timeout, the client gets the last response
				response.send(w)
				return
			}
		}
	})
}

// bufferedResponse is an http.ResponseWriter that keeps the response in memory.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func newBufferedResponse() *bufferedResponse {
	return &bufferedResponse{header: http.Header{}, status: http.StatusOK}
}

func (b *bufferedResponse) Header() http.Header    { return b.header }
func (b *bufferedResponse) WriteHeader(status int) { b.status = status }

// asksAgain looks in the trailers, too, where gRPC has its errors.
func (b *bufferedResponse) asksAgain() bool {
	return b.header.Get(api.ReasonHeader) == api.ReasonAgain ||
		b.header.Get(http.TrailerPrefix+api.ReasonHeader) == api.ReasonAgain
}

func (b *bufferedResponse) send(w http.ResponseWriter) {
	hasTrailers := false
	for key, values := range b.header {
		w.Header()[key] = values
		hasTrailers = hasTrailers || strings.HasPrefix(key, http.TrailerPrefix)
	}
	w.WriteHeader(b.status)
	_, _ = b.WriteTo(w) // a client that is gone needs no answer
	if hasTrailers {    // net/http would otherwise set a Content-Length
		_ = http.NewResponseController(w).Flush()
	}
}
