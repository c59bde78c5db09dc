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
			held := &heldResponse{header: http.Header{}, status: http.StatusOK}
			next.ServeHTTP(held, withBody(r, body))
			// A forwarded request is repeated by the engine that has forwarded it.
			repeats := held.asksAgain() && !ca.Forwarded(r)
			if !repeats || !wake.Sleep(ctx, 5*pollEvery) { // after the timeout, the client gets the last response
				held.send(w)
				return
			}
		}
	})
}

// heldResponse is an http.ResponseWriter that keeps the response in memory.
type heldResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (h *heldResponse) Header() http.Header    { return h.header }
func (h *heldResponse) WriteHeader(status int) { h.status = status }

// asksAgain looks in the trailers, too, where gRPC has its errors.
func (h *heldResponse) asksAgain() bool {
	return h.header.Get(api.ReasonHeader) == api.ReasonAgain ||
		h.header.Get(http.TrailerPrefix+api.ReasonHeader) == api.ReasonAgain
}

func (h *heldResponse) send(w http.ResponseWriter) {
	hasTrailers := false
	for key, values := range h.header {
		w.Header()[key] = values
		hasTrailers = hasTrailers || strings.HasPrefix(key, http.TrailerPrefix)
	}
	w.WriteHeader(h.status)
	_, _ = h.WriteTo(w) // a client that is gone needs no answer
	if hasTrailers {    // net/http would otherwise set a Content-Length
		_ = http.NewResponseController(w).Flush()
	}
}
