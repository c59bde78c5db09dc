package together

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"orch/cmd/e2e/inprocess"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi"
	"orch/engine/control/scale/scaleloop"
	"orch/engine/membership/enroll"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/playbooks/eval"
)

// The operators. The team is limited to the stacks that start with teamPrefix.
const admin, team, teamPrefix = "admin", "team", "team-"

var strategies = &eval.Strategies{}

// request is a call of the API.
type request struct{ operator, method string }

type requestKey struct{}

func requestOf(ctx context.Context) request { return ctx.Value(requestKey{}).(request) }

// handler returns the API, put together as in engine/serve.go.
func (c *cluster) handler() http.Handler {
	gate := &audit.Gate{Store: store{c}, Nodes: nodes{c}}
	server := &clusterapi.Server{
		Store: gate, Nodes: gate, Watch: c.watch, Evaluator: inprocess.Evaluator{}, Strategy: strategies,
		LogSource: nodes{c}, Key: c.key, History: c.history, Engines: engine{}, Images: layers{}, NodeID: hosts[0],
		Enroll:     &enroll.Server{Store: gate, Key: c.key, PrepareToLeave: engine{}.PrepareToLeave},
		Logger:     slog.New(slog.DiscardHandler),
		Notify:     func(ctx context.Context, _ *api.Webhook, _ *api.Event) error { return gate.Record(ctx) },
		NoteTunnel: func(string) {},
		Scaling:    new(scaleloop.Loop).Describe,
		Spans:      nodes{c}.spans,
		Metrics:    func(context.Context) ([]byte, error) { return nil, nil },
		Standings:  func(state.View, string) []*api.ImageStanding { return nil },
	}
	_, h := apiconnect.NewClusterServiceHandler(server, apiconnect.Uncompressed(),
		connect.WithInterceptors(audit.Interceptor{}, clusterapi.Private{Server: server}, clusterapi.Worded{}),
		connect.WithInterceptors(clusterapi.ResolveVolumes(store{c}.View)))
	return h
}

func (c *cluster) client(operator string) clients.Cluster {
	if c.clients[operator] == nil {
		c.clients[operator] = apiconnect.NewClusterServiceClient(connection{c, operator}, "http://cluster.test",
			connect.WithInterceptors(clients.HideValues{}))
	}
	return c.clients[operator]
}

// connection passes an operator's requests to the API in memory.
type connection struct {
	c        *cluster
	operator string
}

// Do implements connect.HTTPClient.
func (k connection) Do(r *http.Request) (*http.Response, error) {
	v, method := k.c.State.View(), path.Base(r.URL.Path)
	id := ca.Identity{
		Role: ca.Operator, ID: k.operator, Key: v.Operator(k.operator).GetKeyDigest(), Verified: true,
		Local: k.operator == admin,
	}
	k.c.mu.Lock()
	k.c.called[method] = true
	k.c.mu.Unlock()
	body, out := io.Pipe()
	ctx := context.WithValue(ca.With(context.Background(), id), requestKey{}, request{k.operator, method})
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(r.Context(), func() {
		out.CloseWithError(r.Context().Err())
		cancel()
	})
	w := &responseWriter{header: http.Header{}, body: out, started: make(chan *http.Response, 1)}
	if api.PolicyOf(r.URL.Path).GetCaller() == api.MethodPolicy_VIEWER {
		w.body = io.MultiWriter(viewer{k.c, method}, out)
	}
	go func() {
		defer out.Close()
		defer w.Flush()
		if err := access.Check(v, id, r.URL.Path); err != nil {
			_ = connect.NewErrorWriter().Write(w, r, err)
			return
		}
		k.c.api.ServeHTTP(w, r.Clone(ctx))
	}()
	response := <-w.started
	response.Body = body
	if response.StatusCode != http.StatusOK {
		k.c.rejections.Add(1)
	}
	return response, nil
}

// responseWriter streams a response.
type responseWriter struct {
	header  http.Header
	body    io.Writer
	once    sync.Once
	started chan *http.Response
}

func (w *responseWriter) Header() http.Header { return w.header }
func (w *responseWriter) Flush()              { w.WriteHeader(http.StatusOK) }

func (w *responseWriter) WriteHeader(code int) {
	w.once.Do(func() { w.started <- &http.Response{StatusCode: code, Header: w.header.Clone()} })
}

func (w *responseWriter) Write(p []byte) (int, error) {
	w.Flush()
	return w.body.Write(p)
}

// nodes responds to queries as agents that have every image and no logs.
type nodes struct{ c *cluster }

func (n nodes) AwaitConnected(_ context.Context, node string) bool {
	isKnown, isDown := n.c.NodeState(node)
	return isKnown && !isDown
}

func (n nodes) Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error) {
	if !n.AwaitConnected(ctx, node) {
		return nil, errors.New("the node is not connected")
	}
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if requestOf(ctx).operator == team {
		n.c.check(checkQuery(n.c.State.View(), query))
	}
	if digest := n.c.digests[query.GetImage().GetImage()]; digest != "" {
		return &api.Answer{Image: &api.ImageDigest{Digest: digest}}, nil
	}
	return &api.Answer{Image: &api.ImageDigest{Local: true}}, nil
}

func (n nodes) spans(_ context.Context, task string, h spec.History) ([]*api.HistorySpan, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.c.Spans(task, h.Volume)
}

func (nodes) Logs(context.Context, map[string][]string, *api.LogRequest, func(*api.LogBatch) error) error {
	return nil
}

// engine implements clusterapi.Engines for a cluster with one.
type engine struct{}

func (engine) Engines() []*api.EngineStatus { return nil }
func (engine) Unfit() map[string]string     { return nil }
func (engine) Failed(error) bool            { return false }

func (engine) PrepareToLeave(node string) error {
	if strings.HasPrefix(node, hosts[0]) {
		return errors.New("it is the only engine")
	}
	return nil
}

// layers implements clusterapi.Images for images without layers, which need no upload.
type layers struct{ clusterapi.Images }

func (layers) Holders(_ context.Context, all []*api.Image) [][]string {
	return make([][]string, len(all))
}
func (layers) Available(context.Context, []*api.Image) error      { return nil }
func (layers) CheckCopiesElsewhere(context.Context, string) error { return nil }

func (layers) Replicate(context.Context, []string, func(int, int)) ([]*api.Layer, []string, error) {
	return nil, nil, nil
}
