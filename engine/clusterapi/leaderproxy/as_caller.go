package leaderproxy

import (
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
	w := newBufferedResponse()
	a.Handler.ServeHTTP(w, r.Clone(ctx))
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), ContentLength: int64(w.Len()),
		Proto: r.Proto, ProtoMajor: r.ProtoMajor, ProtoMinor: r.ProtoMinor, Request: r,
	}, nil
}
