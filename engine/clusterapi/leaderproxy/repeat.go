package leaderproxy

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

// Repeater carries changes through a handover of the leadership. It repeats a request for as long as the response says
// that nothing was changed, and never one whose outcome is unknown. It may be used concurrently.
//
// For example, a leader that is upgraded hands over, and meanwhile responds with api.ReasonAgain. That response is held
// back, and a later attempt reaches the new leader.
type Repeater struct {
	Next http.Handler // of unary methods

	open atomic.Int64 // requests in progress
}

// ServeHTTP implements http.Handler.
func (p *Repeater) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.open.Add(1)
	defer p.open.Add(-1)
	if ca.Forwarded(r) { // the engine that has forwarded it repeats it
		p.Next.ServeHTTP(w, r)
		return
	}
	var body []byte
	err := limitBody(w, r)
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
		p.Next.ServeHTTP(response, withBody(r, body))
		// After the timeout, the client gets the last response.
		if !response.asksAgain() || !wake.Sleep(ctx, 5*pollEvery) {
			response.send(w)
			return
		}
	}
}

// AwaitIdle waits until no request is in progress, or ctx ends.
func (p *Repeater) AwaitIdle(ctx context.Context) {
	for p.open.Load() > 0 {
		if !wake.Sleep(ctx, pollEvery) {
			return
		}
	}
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

// asksAgain reports whether the cluster was unavailable, and has changed nothing. An engine that has failed by itself
// also allows a retry, but may have no successor, so that is left to the client.
func (b *bufferedResponse) asksAgain() bool {
	isUnavailable := b.status == http.StatusServiceUnavailable ||
		b.field("Grpc-Status") == strconv.Itoa(int(connect.CodeUnavailable))
	return isUnavailable && b.field(api.ReasonHeader) == api.ReasonAgain
}

// field returns a header or else a trailer, where gRPC has its errors.
func (b *bufferedResponse) field(name string) string {
	return cmp.Or(b.header.Get(name), b.header.Get(http.TrailerPrefix+name))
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
