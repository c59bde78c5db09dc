package engine

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"github.com/klauspost/compress/gzip"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/packed"
	"orch/engine/clusterapi"
	"orch/engine/clusterapi/leaderproxy"
	"orch/engine/dispatch"
	"orch/engine/dispatch/tunnel"
	"orch/engine/membership"
	"orch/engine/membership/enginepool"
	"orch/engine/membership/enroll"
	"orch/engine/monitor/metrics"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
)

// The way of a request through the engine's port. TLS separates raft's connections (serveRaft) from HTTP, and the
// wallet identifies the caller. routeRequests then serves the request here or forwards it to the leader, as the policy
// of its method says (engine/api/policy.proto). The engine that serves it checks the caller's access, and passes it to
// localServices.

// maxStreams is how many requests one connection may have in progress.
const maxStreams = 1000

// createServer creates the server for the API and raft on the engine's port.
func (e *Engine) createServer() {
	exporter := e.exporter()
	e.services = e.routeRequests(e.localServices(exporter), exporter)
	e.server = &http.Server{
		Handler:           e.cfg.Wallet.Middleware(e.services),
		TLSConfig:         dispatch.Paced(e.cfg.Wallet.Server()),
		TLSNextProto:      map[string]func(*http.Server, *tls.Conn, http.Handler){ca.ProtoRaft: e.serveRaft},
		ConnContext:       ca.ConnContext,
		ReadHeaderTimeout: 10 * time.Second,
		ErrorLog:          slog.NewLogLogger(e.cfg.Logger.Handler(), slog.LevelDebug),
	}
	e.server.Protocols = new(http.Protocols)
	e.server.Protocols.SetHTTP1(true) // for curl
	e.server.Protocols.SetHTTP2(true)
	e.server.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, SendPingTimeout: api.PingAfter, PingTimeout: 5 * time.Second,
	}
}

// localServices returns the handler that serves requests on this engine, except for the sessions of agents. It has no
// access control. It also creates the examiner, which calls the operators' API.
func (e *Engine) localServices(exporter *metrics.Exporter) http.Handler {
	// Handlers get the store and the nodes only behind the gate, so that they change nothing without an audit entry.
	gate := &audit.Gate{Store: e.store, Nodes: e.dispatcher}
	operators := e.operatorsAPI(gate, exporter)
	e.examiner = e.examinerOf(operators)
	e.images.RegistryCredential = registry.Server{View: e.store.View, Key: e.key}.GetRegistryCredential
	nodes := membership.NodeService{Server: operators.Enroll, Member: e.Member}

	audited := connect.WithInterceptors(audit.Interceptor{}) // needed by every service that uses the gate
	limited := leaderproxy.LimitMessages()
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewNodeServiceHandler(nodes, apiconnect.Uncompressed(), audited, limited))
	// Compressing what operators upload would cost an engine 20 s of CPU time for each GB.
	mux.Handle(apiconnect.NewTunnelServiceHandler(nodeEnds{operators.Tunnels}, apiconnect.Uncompressed()))
	// The chunks of layers are compressed already.
	mux.Handle(apiconnect.NewImageServiceHandler(e.images, apiconnect.Uncompressed(), limited))
	mux.Handle(apiconnect.NewClusterServiceHandler(operators,
		fastGzip(), connect.WithCompressMinBytes(packed.Least), audited, limited,
		connect.WithInterceptors(clusterapi.ResolveVolumes(e.store.View)),
		connect.WithInterceptors(clusterapi.Worded{}, clusterapi.NameEngines(e.store.View))))
	return mux
}

// operatorsAPI returns the server of the operators' API, which makes all of its changes through a gate.
func (e *Engine) operatorsAPI(gate *audit.Gate, exporter *metrics.Exporter) *clusterapi.Server {
	notifier := e.notifier()
	notify := func(ctx context.Context, hook *api.Webhook, event *api.Event) error {
		if err := gate.Record(ctx); err != nil { // a webhook may run a job
			return err
		}
		return notifier.Send(ctx, hook, event)
	}
	return &clusterapi.Server{
		Store:       gate,
		Nodes:       gate,
		Enroll:      e.enrollThrough(gate),
		Notify:      notify,
		Watch:       func() clusterapi.Watcher { return e.store.Watch() },
		Evaluator:   e.cfg.Evaluator,
		Strategy:    e.cfg.Strategy,
		LogSource:   e.dispatcher,
		Key:         e.key,
		History:     e.history,
		Version:     e.cfg.Version,
		Engines:     e.Member,
		NodeID:      e.id,
		Tunnels:     &tunnel.Exchange{Engine: e.id, Open: e.openTunnel},
		Metrics:     exporter.Text,
		Condition:   e.Member.Condition,
		Images:      e.images,
		Logger:      e.cfg.Logger,
		Followed:    e.dispatcher.Followed,
		Scaling:     e.scaling.Describe,
		NoteEntered: e.scaling.NoteEntered,
	}
}

// fastGzip compresses at the highest speed, because operators wait for large responses.
func fastGzip() connect.HandlerOption {
	return connect.WithCompression("gzip",
		func() connect.Decompressor { return &gzip.Reader{} },
		func() connect.Compressor {
			w, _ := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed) // fails only on an unknown level
			return w
		})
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
			mux.Handle(procedure, e.checked(e.Member.WhileAllowed(local)))
		case p.GetEveryEngine():
			mux.Handle(procedure, e.checked(local))
		}
	}
	mux.Handle("GET "+access.Metrics, e.checked(exporter))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", e.serveReadiness)

	// All other requests are forwarded to the leader.
	toLeader := &leaderproxy.Forwarder{
		Local: e.checked(local), Leads: e.serving.Load, Leader: e.Member.OtherLeader, Why: e.Member.WhyNoLeader,
		Stalled: e.Member.IsStalled, Transport: e.peers, Logger: e.cfg.Logger,
	}
	mux.Handle("/", toLeader)
	// These can demote or remove the leader, which then hands over and leaves the request to its successor.
	mux.Handle(apiconnect.ClusterServiceUpdateNodeProcedure, leaderproxy.Repeating(toLeader))
	mux.Handle(apiconnect.ClusterServiceDeleteNodeProcedure, leaderproxy.Repeating(toLeader))
	mux.Handle(apiconnect.ClusterServiceAdmitProcedure, leaderproxy.Repeating(toLeader))
	return mux
}

// serveRaft passes a connection to raft, if its peer is authorized.
func (e *Engine) serveRaft(_ *http.Server, c *tls.Conn, _ http.Handler) {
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
		e.services.ServeHTTP(w, r.WithContext(ca.With(r.Context(), who)))
	})
}

var errorWriter = connect.NewErrorWriter()

// checked wraps next with access control.
func (e *Engine) checked(next http.Handler) http.Handler {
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
	if !e.store.Replayed() { // an old snapshot may still list a removed engine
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
	checked := e.checked(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e.dispatcher.AwaitLeader(r.Context(), func() bool { return e.serving.Load() || e.Member.OtherLeader() != "" })
		if e.serving.Load() {
			checked.ServeHTTP(w, r)
			return
		}
		err := connect.NewError(connect.CodeUnavailable, errors.New("this engine does not lead"))
		if leader := e.Member.OtherLeader(); leader != "" {
			err.Meta().Set(api.LeaderHeader, leader)
		}
		_ = errorWriter.Write(w, r, err)
	})
}

// nodeEnds implements api.TunnelService, which nodes call.
type nodeEnds struct{ tunnels *tunnel.Exchange }

func (n nodeEnds) JoinTunnel(ctx context.Context, stream *connect.BidiStream[api.TunnelFrame, api.TunnelFrame]) error {
	return n.tunnels.Node(ctx, stream)
}

// openTunnel sends a request to the leader in the name of the caller in ctx, whom the leader authorizes. This engine
// may be the leader.
func (e *Engine) openTunnel(ctx context.Context, r *api.OpenTunnelRequest) (*api.TunnelTask, error) {
	local := leaderproxy.AsCaller{Handler: e.services, Caller: ca.From(ctx)}
	client := apiconnect.NewClusterServiceClient(&http.Client{Transport: local}, enginepool.URL)
	out, err := client.OpenTunnel(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return out.Msg.Task, nil
}

// enrollThrough returns a server for nodes that makes its changes in a store.
func (e *Engine) enrollThrough(store enroll.Store) *enroll.Server {
	return &enroll.Server{
		Store: store, Key: e.key, Announced: e.Member.NoteAnnouncement, MayLeave: e.mayLeaveWithImages,
		Gone: e.Member.Gone,
	}
}
