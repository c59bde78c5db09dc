package ca

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net"
	"net/http"
	"sync"
)

type identityKey struct{}

type forwarderKey struct{}

type connectionKey struct{}

// connection caches the identity of a connection's peer.
type connection struct {
	once sync.Once
	id   Identity
}

// ConnContext is for http.Server.ConnContext. It makes Middleware identify a connection's peer only once,
// on the first request. A certificate that expires later, or whose CA is replaced, doesn't end the
// connection; permissions depend on the replicated state.
func ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, &connection{})
}

func (w *Wallet) identify(r *http.Request) Identity {
	c, ok := r.Context().Value(connectionKey{}).(*connection)
	if !ok {
		return w.Identify(r.TLS)
	}
	c.once.Do(func() { c.id = w.Identify(r.TLS) })
	return c.id
}

// With returns a context from which From returns id.
func With(ctx context.Context, id Identity) context.Context {
	return context.WithValue(ctx, identityKey{}, id)
}

// From returns the caller of a request, or the zero Identity if it is unknown.
func From(ctx context.Context) Identity {
	id, _ := ctx.Value(identityKey{}).(Identity)
	return id
}

// callerHeader contains the original caller of a forwarded request.
const callerHeader = "Orch-Caller"

// ForwardIdentity sets the original caller in a request that is forwarded to another engine. Such a request must not
// be forwarded again, see Forwarded.
func ForwardIdentity(h http.Header, id Identity) {
	b, err := json.Marshal(id)
	if err != nil {
		panic(err) // it only has strings, booleans and a time
	}
	h.Set(callerHeader, base64.StdEncoding.EncodeToString(b))
}

// Middleware identifies the caller, which next gets from From. A peer with a valid engine certificate may name another
// caller. The certificate outlives an engine's membership, so next has to authorize that peer too: see Forwarder.
func (w *Wallet) Middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		peer := w.identify(r)
		peer.Address, _, _ = net.SplitHostPort(r.RemoteAddr)
		ctx, caller := r.Context(), peer
		if Forwarded(r) && peer.Role == Engine && peer.Verified {
			ctx = context.WithValue(ctx, forwarderKey{}, peer)
			caller = originalCaller(r.Header)
		}
		next.ServeHTTP(out, r.WithContext(With(ctx, caller)))
	})
}

// originalCaller returns the identity that ForwardIdentity has set.
func originalCaller(h http.Header) (id Identity) {
	if b, err := base64.StdEncoding.DecodeString(h.Get(callerHeader)); err == nil {
		_ = json.Unmarshal(b, &id) // an invalid header is an unknown caller
	}
	return id
}

// Forwarder returns the peer that has forwarded a request in the name of its caller, if there is one.
func Forwarder(ctx context.Context) (peer Identity, ok bool) {
	peer, ok = ctx.Value(forwarderKey{}).(Identity)
	return peer, ok
}

// Forwarded reports whether an engine forwarded the request.
func Forwarded(r *http.Request) bool { return r.Header.Get(callerHeader) != "" }
