package engine

import (
	"crypto/tls"
	"errors"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
)

// A removed engine keeps running until its host has stopped its tasks, but the leader refuses what it forwards. So it
// sends its clients to the other engines, as in the middle of `orch node rm --force n2 n3` through n2. A client only
// tries another engine once its connection has ended, and it can't connect to the same one again.

var errRemoved = errors.New("this engine was removed from the cluster: use another engine")

// isRemovedFollower reports whether this engine knows that it was removed. If it still leads, the others need its API.
func (e *Engine) isRemovedFollower() bool {
	return !e.store.Leads() && access.WasRemoved(e.store.View().Cluster(), e.Member.ID)
}

// disconnectOnceRemoved wraps next. A removed engine ends the connection, and asks the client to repeat its request.
func (e *Engine) disconnectOnceRemoved(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !e.isRemovedFollower() {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Connection", "close") // net/http turns it into a GOAWAY for HTTP/2
		err := connect.NewError(connect.CodeUnavailable, errRemoved)
		err.Meta().Set(api.ReasonHeader, api.ReasonAgain)
		_ = errorWriter.Write(w, r, err)
	})
}

// onlyRaftOnceRemoved returns settings with which a removed engine refuses all handshakes except raft's. The other
// engines may need its vote to go on without it.
func (e *Engine) onlyRaftOnceRemoved(server *tls.Config) *tls.Config {
	guarded := server.Clone()
	guarded.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if e.isRemovedFollower() && !slices.Contains(hello.SupportedProtos, ca.ProtoRaft) {
			return nil, errRemoved
		}
		return server.GetConfigForClient(hello)
	}
	return guarded
}
