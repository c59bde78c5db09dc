package engine

import (
	"context"
	"io"
	"net/http"

	"connectrpc.com/connect"
	"github.com/klauspost/compress/gzip"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/packed"
	"orch/engine/clusterapi"
	"orch/engine/clusterapi/leaderproxy"
	"orch/engine/dispatch/tunnel"
	"orch/engine/membership"
	"orch/engine/membership/enginepool"
	"orch/engine/membership/enroll"
	"orch/engine/monitor/metrics"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/store"
)

// localServices returns the handler that serves requests on this engine, except for the sessions of agents. It has no
// access control.
func (e *Engine) localServices(operators *clusterapi.Server) http.Handler {
	// Nodes and operators share one enroll.Server, whose lock lets engines depart one at a time.
	nodes := membership.NodeService{Server: operators.Enroll, Member: e.Member}

	audited := connect.WithInterceptors(audit.Interceptor{}) // needed by every service that uses the gate
	limited := leaderproxy.LimitMessages()
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewNodeServiceHandler(nodes, apiconnect.Uncompressed(), audited, limited))
	// Compressing what operators upload would cost an engine 20 s of CPU time for each GB.
	mux.Handle(apiconnect.NewTunnelServiceHandler(tunnelService{operators.Tunnels}, apiconnect.Uncompressed()))
	// The chunks of layers are compressed already.
	mux.Handle(apiconnect.NewImageServiceHandler(e.images, apiconnect.Uncompressed(), limited))
	mux.Handle(apiconnect.NewClusterServiceHandler(operators,
		fastGzip(), connect.WithCompressMinBytes(packed.Least), audited, limited,
		connect.WithInterceptors(clusterapi.Private{Server: operators}, clusterapi.ResolveVolumes(e.store.View)),
		connect.WithInterceptors(clusterapi.Worded{}, clusterapi.NameEngines(e.store.View))))
	return mux
}

// operatorsAPI returns the server of the operators' API.
func (e *Engine) operatorsAPI(exporter *metrics.Exporter) *clusterapi.Server {
	// Handlers get the store and the nodes only behind the gate, so that they change nothing without an audit entry.
	gate := &audit.Gate{Store: store.Requests{Store: e.store}, Nodes: e.dispatcher}
	notifier := e.newNotifier()
	notify := func(ctx context.Context, hook *api.Webhook, event *api.Event) error {
		if err := gate.Record(ctx); err != nil { // a webhook may run a job
			return err
		}
		return notifier.Send(ctx, hook, event)
	}
	return &clusterapi.Server{
		Store:      gate,
		Nodes:      gate,
		Enroll:     e.enrollThrough(gate),
		Notify:     notify,
		Watch:      func() clusterapi.Watcher { return e.store.Watch() },
		Evaluator:  e.cfg.Evaluator,
		Strategy:   e.cfg.Strategy,
		LogSource:  e.dispatcher,
		Key:        e.key,
		History:    e.history,
		Version:    e.cfg.Version,
		Engines:    e.Member,
		NodeID:     e.id,
		Tunnels:    &tunnel.Exchange{Engine: e.id, Open: e.openTunnel},
		Metrics:    exporter.Text,
		Condition:  e.Member.Condition,
		Images:     e.images,
		Logger:     e.cfg.Logger,
		Followed:   e.dispatcher.Followed,
		Review:     e.reviews.Check,
		Standings:  e.tagChecks.Standings,
		Refusals:   e.refreshes.Refusals,
		Scaling:    e.scaling.Describe,
		NoteTunnel: e.scaling.NoteTunnel,
		Spans:      e.dispatcher.Spans,

		StateBackupProgress: e.backups.Progress,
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

// tunnelService implements api.TunnelService, which nodes call.
type tunnelService struct{ tunnels *tunnel.Exchange }

func (s tunnelService) JoinTunnel(
	ctx context.Context, stream *connect.BidiStream[api.TunnelFrame, api.TunnelFrame],
) error {
	return s.tunnels.Node(ctx, stream)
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
		Store: store, Key: e.key, Announced: e.Member.NoteAnnouncement, PrepareToLeave: e.prepareToLeave,
		AwaitRemoval: e.Member.AwaitRemoval,
	}
}
