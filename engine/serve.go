package engine

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/packed"
	"orch/engine/clusterapi/leaderproxy"
	"orch/engine/dispatch"
	"orch/engine/monitor/metrics"
	"orch/engine/security/access"
	"orch/engine/security/ca"
)

// The way of a request through the engine's port. TLS separates raft's connections (serveRaft) from HTTP, and the
// wallet identifies the caller. routeRequests then serves the request here or forwards it to the leader, as the policy
// of its method says (engine/api/policy.proto). The engine that serves it checks the caller's access, and passes it to
// localServices.

// maxStreams is how many requests one connection may have in progress.
const maxStreams = 1000

// newServer returns the server for the API and raft on the engine's port.
func (e *Engine) newServer(services http.Handler) *http.Server {
	server := &http.Server{
		Handler:           e.disconnectOnceRemoved(e.cfg.Wallet.Middleware(services)),
		TLSConfig:         e.onlyRaftOnceRemoved(dispatch.Paced(e.cfg.Wallet.Server())),
		TLSNextProto:      map[string]func(*http.Server, *tls.Conn, http.Handler){ca.ProtoRaft: e.serveRaft},
		ConnContext:       ca.ConnContext,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       5 * time.Minute, // orch's clients close idle connections sooner
		ErrorLog:          slog.NewLogLogger(e.cfg.Logger.Handler(), slog.LevelDebug),
	}
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true) // for curl
	server.Protocols.SetHTTP2(true)
	server.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, SendPingTimeout: api.PingAfter, PingTimeout: 5 * time.Second,
	}
	return server
}

// routeRequests returns the handler that decides which engine serves a request, and adds access control to local.
func (e *Engine) routeRequests(local http.Handler, exporter *metrics.Exporter) http.Handler {
	mux := http.NewServeMux()

	// Agents have to connect to the leader itself. The compression is for those that can't read packed messages.
	path, agents := apiconnect.NewAgentServiceHandler(e.dispatcher, connect.WithCompressMinBytes(packed.Least))
	mux.Handle(path, e.onlyLeader(dispatch.SmallBuffers(agents)))

	// Every engine serves these itself.
	for procedure := range api.Methods() {
		switch p := api.PolicyOf(procedure); {
		case p.GetEveryEngine() && p.GetRevocable(): // a long request, which ends if its caller loses access
			mux.Handle(procedure, e.authorized(e.Member.WhileAllowed(local)))
		case p.GetEveryEngine():
			mux.Handle(procedure, e.authorized(local))
		}
	}
	mux.Handle("GET "+access.Metrics, e.authorized(exporter))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", e.serveReadiness)

	// All other requests are forwarded to the leader.
	toLeader := &leaderproxy.Forwarder{
		Local: e.authorized(local), Leads: e.serving.Load, Leader: e.Member.OtherLeader, Why: e.Member.WhyNoLeader,
		Stalled: e.Member.IsStalled, CutOff: e.Member.IsCutOff, NodeID: e.id, Transport: e.peers, Logger: e.cfg.Logger,
	}
	mux.Handle("/", toLeader)
	e.changes.Next = toLeader
	for procedure, method := range api.Methods() {
		p := api.PolicyOf(procedure)
		isChange := p.GetAudit() != nil && !p.GetEveryEngine()
		if isChange && !method.IsStreamingServer() {
			mux.Handle(procedure, &e.changes)
		}
	}
	return mux
}

// How long an engine that stops waits for the changes in progress, and then for their responses to be sent.
const (
	changesTimeout = 3 * time.Second
	flushTimeout   = 200 * time.Millisecond
)

// finishChanges lets the changes in progress end before the server closes. A caller that lost its connection couldn't
// know whether its change was made, and so couldn't repeat it with the next leader.
func (e *Engine) finishChanges() {
	if len(e.store.Members()) < 2 {
		return // no other engine can take over
	}
	ctx, cancel := context.WithTimeout(context.Background(), changesTimeout)
	defer cancel()
	e.changes.AwaitIdle(ctx)

	ctx, cancel = context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	_ = e.server.Shutdown(ctx) // it normally times out, as streams and raft's connections stay open
}

// serveRaft passes a connection to raft, if its peer is authorized.
func (e *Engine) serveRaft(_ *http.Server, c *tls.Conn, _ http.Handler) {
	// A former engine could have signed the certificate, with the key of a CA that is about to be replaced.
	stop := context.AfterFunc(e.cfg.Wallet.WhileTrusted(), func() { c.Close() })
	defer stop()
	state := c.ConnectionState()
	id := e.cfg.Wallet.Identify(&state)
	if err := e.Member.AuthorizeRaft(id); err != nil {
		e.cfg.Logger.Warn("refused a raft connection", "node", id.ID, "address", c.RemoteAddr(), "reason", err)
		return
	}
	e.layer.Serve(c)
}

// Local returns the handler of this host's socket. Whoever may open the socket is an admin; by
// names the caller.
func (e *Engine) Local(by string) http.Handler {
	who := ca.Identity{Role: ca.Operator, ID: by, Level: "admin", Verified: true, Local: true}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if e.isRemovedFollower() { // no leader contacts it any more, so it would report a lost quorum
			_ = errorWriter.Write(w, r, connect.NewError(connect.CodeUnavailable, errRemoved))
			return
		}
		e.services.ServeHTTP(w, r.WithContext(ca.With(r.Context(), who)))
	})
}

var errorWriter = connect.NewErrorWriter()

// authorized wraps next with access control.
func (e *Engine) authorized(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := e.authorize(r); err != nil {
			_ = errorWriter.Write(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// authorize checks the caller of a request and, if it was forwarded, the engine that vouches for that caller.
func (e *Engine) authorize(r *http.Request) error {
	if err := e.Member.Authorize(r); err != nil { // first, because it waits for the state to be loaded
		return err
	}
	peer, isForwarded := ca.Forwarder(r.Context())
	if !isForwarded {
		return nil
	}
	// Authorize admits metrics and reports of a damaged log before the state is loaded. But an old snapshot may still
	// list a removed engine, so they only count if they come directly.
	if !e.store.Replayed() {
		return connect.NewError(connect.CodeUnavailable, errors.New("the engine is still reading its log"))
	}
	return access.Forward(e.store.View(), peer, e.isRaftMember)
}

func (e *Engine) isRaftMember(node string) bool {
	for _, m := range e.store.Members() {
		if m.ID == node {
			return true
		}
	}
	return false
}

// onlyLeader wraps next with access control on the leader. Other engines return an error with the leader's
// address, as agents' sessions are long and shouldn't depend on two engines.
func (e *Engine) onlyLeader(next http.Handler) http.Handler {
	authorized := e.authorized(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e.dispatcher.AwaitLeader(r.Context(), func() bool { return e.serving.Load() || e.Member.OtherLeader() != "" })
		if e.serving.Load() {
			authorized.ServeHTTP(w, r)
			return
		}
		err := connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
		if leader := e.Member.OtherLeader(); leader != "" {
			err.Meta().Set(api.LeaderHeader, leader)
		}
		_ = errorWriter.Write(w, r, err)
	})
}
