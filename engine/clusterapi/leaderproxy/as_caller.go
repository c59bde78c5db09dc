package leaderproxy

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"orch/engine/security/ca"
)

// AsCaller is an http.RoundTripper that passes requests to a handler of this process, with a caller's identity. An
// engine uses it to ask the leader for a tunnel on an operator's behalf: the handler authorizes and forwards the
// request like one from outside. It holds the whole response in memory, so it can't stream.
type AsCaller struct {
	Handler http.Handler
	Caller  ca.Identity
}

// RoundTrip implements http.RoundTripper.
func (a AsCaller) RoundTrip(r *http.Request) (*http.Response, error) {
	// r's context has the values of the operator's original request, which must not apply to this one. So only its
	// cancellation is passed on.
	ctx, cancel := context.WithCancel(ca.With(context.Background(), a.Caller))
	defer cancel()
	defer context.AfterFunc(r.Context(), cancel)()
	w := &response{header: http.Header{}, code: http.StatusOK}
	a.Handler.ServeHTTP(w, r.Clone(ctx))
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: w.code, Header: w.header, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()),
		Proto: r.Proto, ProtoMajor: r.ProtoMajor, ProtoMinor: r.ProtoMinor, Request: r,
	}, nil
}

// response is an http.ResponseWriter that keeps a small response.
type response struct {
	header http.Header
	code   int
	body   bytes.Buffer
}

func (w *response) Header() http.Header         { return w.header }
func (w *response) WriteHeader(code int)        { w.code = code }
func (w *response) Write(p []byte) (int, error) { return w.body.Write(p) }
