package clients

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/enginepool"
	"orch/engine/security/ca"
)

// testEngine responds as engine/clusterapi/leaderproxy does, with or without a leader.
type testEngine struct {
	apiconnect.UnimplementedClusterServiceHandler
	id       string
	isCutOff bool
	fails    bool // it refuses requests without saying that it has changed nothing
	server   *httptest.Server
	requests atomic.Int32
}

func (e *testEngine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.requests.Add(1)
	if e.isCutOff {
		w.Header().Set(api.CutOffHeader, e.id)
	}
	if e.fails || e.isCutOff && !api.PolicyOf(r.URL.Path).GetStale() {
		_ = connect.NewErrorWriter().Write(w, r, connect.NewError(connect.CodeUnavailable, errors.New(e.id+" refuses")))
		return
	}
	_, handler := apiconnect.NewClusterServiceHandler(e)
	handler.ServeHTTP(w, r)
}

func (e *testEngine) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return connect.NewResponse(&api.InfoResponse{NodeId: e.id}), nil
}

func (e *testEngine) PutSecret(
	_ context.Context, r *connect.Request[api.PutSecretRequest],
) (*connect.Response[api.PutSecretResponse], error) {
	if r.Msg.Name != "key" {
		return nil, errors.New("the request has lost its body")
	}
	return connect.NewResponse(&api.PutSecretResponse{}), nil
}

func (e *testEngine) Backup(
	_ context.Context, _ *connect.Request[api.BackupRequest], stream *connect.ServerStream[api.BackupChunk],
) error {
	return stream.Send(&api.BackupChunk{})
}

// connectThrough starts engines, and returns a client whose first request goes to the first of them.
func connectThrough(t *testing.T, engines ...*testEngine) Cluster {
	authority, err := ca.New()
	require.NoError(t, err)
	wallet, err := authority.Wallet(ca.Subject{Role: ca.Engine, ID: "any"})
	require.NoError(t, err)
	known := &knownEngines{}
	for _, e := range engines {
		e.server = httptest.NewUnstartedServer(e)
		e.server.TLS, e.server.EnableHTTP2 = wallet.Server(), true
		e.server.StartTLS()
		t.Cleanup(e.server.Close)
		known.all = append(known.all, &api.Peer{NodeId: e.id, Address: e.server.Listener.Addr().String()})
	}
	d := newDetour(known, wallet.Client(ca.ProtoHTTP))
	first := &knownEngines{all: known.all[:1]}
	d.current = enginepool.New(first.addresses, d.config) // so that no other engine wins the race for a connection
	return apiconnect.NewClusterServiceClient(&http.Client{Transport: d}, enginepool.URL, ClientOptions())
}

func TestRequestsGoAroundAnEngineThatIsCutOff(t *testing.T) {
	for name, call := range map[string]func(Cluster) error{
		"a read": func(c Cluster) error {
			_, err := Call(t.Context(), c.Info, &api.InfoRequest{})
			return err
		},
		"a change": func(c Cluster) error {
			_, err := Call(t.Context(), c.PutSecret, &api.PutSecretRequest{Name: "key"})
			return err
		},
		"a stream of responses": func(c Cluster) error {
			stream, err := c.Backup(t.Context(), connect.NewRequest(&api.BackupRequest{}))
			if err != nil {
				return err
			}
			defer stream.Close()
			stream.Receive()
			return stream.Err()
		},
	} {
		n2, n3 := &testEngine{id: "n2", isCutOff: true}, &testEngine{id: "n3"}
		client := connectThrough(t, n2, &testEngine{id: "n4", isCutOff: true}, n3)
		require.NoError(t, call(client), name)
		require.NoError(t, call(client), name)
		require.EqualValues(t, 1, n2.requests.Load(), name)
		require.EqualValues(t, 2, n3.requests.Load(), name)
	}
}

func TestAChangeWithAnUnknownOutcomeGoesToNoOtherEngine(t *testing.T) {
	n3 := &testEngine{id: "n3"}
	client := connectThrough(t, &testEngine{id: "n2", fails: true}, n3)
	_, err := Call(t.Context(), client.PutSecret, &api.PutSecretRequest{Name: "key"})
	require.ErrorContains(t, err, "n2 refuses")
	require.Zero(t, n3.requests.Load())
}

func TestACutOffEngineIsHeardIfNoOtherIsReached(t *testing.T) {
	n3 := &testEngine{id: "n3"}
	client := connectThrough(t, &testEngine{id: "n2", isCutOff: true}, n3)
	n3.server.Close()
	info, err := Call(t.Context(), client.Info, &api.InfoRequest{})
	require.NoError(t, err)
	require.Equal(t, "n2", info.NodeId)
	_, err = Call(t.Context(), client.PutSecret, &api.PutSecretRequest{Name: "key"})
	require.Regexp(t, "^n2 refuses; check the network", Explain(err))
}

func TestADetourEndsWhenItsEnginesAreGone(t *testing.T) {
	n3 := &testEngine{id: "n3"}
	client := connectThrough(t, &testEngine{id: "n2", isCutOff: true}, n3)
	info, err := Call(t.Context(), client.Info, &api.InfoRequest{})
	require.NoError(t, err)
	require.Equal(t, "n3", info.NodeId)

	n3.server.Close()
	info, err = Call(t.Context(), client.Info, &api.InfoRequest{})
	if err != nil { // that request was written to the connection before the client had noticed its end
		info, err = Call(t.Context(), client.Info, &api.InfoRequest{})
	}
	require.NoError(t, err)
	require.Equal(t, "n2", info.NodeId)
}
