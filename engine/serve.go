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
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
)

// maxStreams is how many requests one connection may have in progress.
const maxStreams = 1000

// handlers creates the server for the API and raft on the engine's port.
func (e *Engine) handlers() {
	mux := http.NewServeMux()
	exporter := e.exporter()
	tunnels := &tunnel.Exchange{Engine: e.id, Open: e.openTunnel}
	onlyLarge, limited := connect.WithCompressMinBytes(packed.Least), leaderproxy.LimitMessages()
	// Handlers get the store and the nodes only behind the gate, so that they change nothing without an audit entry.
	gate, audited := &audit.Gate{Store: e.store, Nodes: e.dispatcher}, connect.WithInterceptors(audit.Interceptor{})
	enroll := e.enrollThrough(gate)
	notifier := e.notifier()
	notify := func(ctx context.Context, hook *api.Webhook, event *api.Event) error {
		if err := gate.Record(ctx); err != nil { // a webhook may run a job
			return err
		}
		return notifier.Send(ctx, hook, event)
	}
	nodes := membership.NodeService{Server: enroll, Member: e.Member}
	mux.Handle(apiconnect.NewNodeServiceHandler(nodes, apiconnect.Uncompressed(), audited, limited))
	// Compressing what operators upload would cost an engine 20 s of CPU time for each GB.
	mux.Handle(apiconnect.NewTunnelServiceHandler(nodeEnds{tunnels}, apiconnect.Uncompressed()))
	e.images.RegistryCredential = registry.Server{View: e.store.View, Key: e.key}.GetRegistryCredential
	mux.Handle(apiconnect.NewImageServiceHandler(e.images, apiconnect.Uncompressed(), limited)) // chunks are compressed
	// Operators wait for large answers: compression has to be fast.
	compression := connect.WithCompression("gzip",
		func() connect.Decompressor { return &gzip.Reader{} },
		func() connect.Compressor {
			w, _ := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed) // fails only on an unknown level
			return w
		})
	server := &clusterapi.Server{
		Store: gate, Watch: func() clusterapi.Watcher { return e.store.Watch() },
		Evaluator: e.cfg.Evaluator, Strategy: e.cfg.Strategy,
		LogSource: e.dispatcher, Nodes: gate, Key: e.key, History: e.history, Version: e.cfg.Version,
		Enroll: enroll, Engines: e.Member, NodeID: e.id, Tunnels: tunnels, Metrics: exporter.Text,
		Notify: notify, Condition: e.Member.Condition, Images: e.images, Logger: e.cfg.Logger,
		Followed: e.dispatcher.Followed, Scaling: e.scaling.Describe, NoteEntered: e.scaling.NoteEntered,
	}
	e.examiner = e.examinerOf(server)
	mux.Handle(apiconnect.NewClusterServiceHandler(server, compression, onlyLarge, audited, limited,
		connect.WithInterceptors(clusterapi.ResolveVolumes(e.store.View)),
		connect.WithInterceptors(clusterapi.Worded{}, clusterapi.NameEngines(e.store.View))))
	anywhere := &leaderproxy.Forwarder{
		Local: e.checked(mux), Leads: e.serving.Load, Leader: e.Member.OtherLeader, Why: e.Member.WhyNoLeader,
		Stalled: e.Member.IsStalled, Transport: e.peers, Logger: e.cfg.Logger,
	}
	path, agents := apiconnect.NewAgentServiceHandler(e.dispatcher, onlyLarge) // for agents that can't unpack
	all := http.NewServeMux()
	all.Handle(path, e.onlyLeader(dispatch.SmallBuffers(agents)))
	for procedure := range api.Methods() {
		switch p := api.PolicyOf(procedure); {
		case p.GetEveryEngine() && p.GetRevocable():
			all.Handle(procedure, e.checked(e.Member.WhileAllowed(mux)))
		case p.GetEveryEngine():
			all.Handle(procedure, e.checked(mux))
		}
	}
	all.Handle("GET "+access.Metrics, e.checked(exporter))
	all.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	all.HandleFunc("GET /readyz", e.serveReadiness)
	for _, procedure := range []string{ // see MayLeave
		apiconnect.ClusterServiceUpdateNodeProcedure, apiconnect.ClusterServiceDeleteNodeProcedure,
		apiconnect.ClusterServiceAdmitProcedure,
	} {
		all.Handle(procedure, leaderproxy.Repeating(anywhere))
	}
	all.Handle("/", anywhere)
	e.services = all
	e.server = &http.Server{
		Handler:           e.cfg.Wallet.Middleware(all),
		TLSConfig:         dispatch.Paced(e.cfg.Wallet.Server()),
		ConnContext:       ca.ConnContext,
		ReadHeaderTimeout: 10 * time.Second,
		ErrorLog:          slog.NewLogLogger(e.cfg.Logger.Handler(), slog.LevelDebug),
	}
	e.server.Protocols = new(http.Protocols)
	e.server.Protocols.SetHTTP1(true) // curl
	e.server.Protocols.SetHTTP2(true)
	e.server.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, SendPingTimeout: api.PingAfter, PingTimeout: 5 * time.Second,
	}
	e.server.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		ca.ProtoRaft: func(_ *http.Server, c *tls.Conn, _ http.Handler) {
			state := c.ConnectionState()
			id := e.cfg.Wallet.Identify(&state)
			if err := e.Member.AuthorizeRaft(id); err != nil {
				e.cfg.Logger.Warn("refused a raft connection",
					"node", id.ID, "address", c.RemoteAddr(), "reason", err)
				return
			}
			e.layer.Serve(c)
		},
	}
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
		if err := e.Member.Authorize(r); err != nil {
			_ = errorWriter.Write(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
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
