package engine_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

// forward sends the engine a request in the name of another engine's local admin.
func (h *host) forward(client *http.Client) error {
	r := connect.NewRequest(&api.ListOperatorsRequest{})
	ca.ForwardIdentity(r.Header(), ca.Identity{Role: ca.Operator, ID: "root", Verified: true, Local: true})
	_, err := apiconnect.NewClusterServiceClient(client, "https://"+h.Address()).ListOperators(h.Context(), r)
	return err
}

// An engine's certificate outlives its membership, and so may its connection to the leader.
func TestAFormerEngineCannotForward(t *testing.T) {
	h := found(t, t.TempDir())
	port := httptest.NewServer(http.NotFoundHandler()) // stands in for the engines that don't run
	defer port.Close()
	for name, depart := range map[string]func() error{
		"demoted": func() error {
			demote := &api.UpdateNodeRequest{Node: "demoted", Role: api.RoleAgent}
			_, err := h.local.UpdateNode(t.Context(), connect.NewRequest(demote))
			return err
		},
		"removed": func() error {
			_, err := h.local.DeleteNode(t.Context(), connect.NewRequest(&api.DeleteNodeRequest{Node: "removed"}))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			key, csr := request(t)
			joined, err := h.local.Admit(t.Context(), connect.NewRequest(&api.AdmitRequest{
				Csr: csr, NodeId: name + "-id", Name: name, Role: api.RoleEngine,
				EngineAddress: port.Listener.Addr().String(),
			}))
			require.NoError(t, err)
			m := joined.Msg
			wallet, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: m.Certificate, Roots: m.Roots})
			require.NoError(t, err)
			connected := h.http(wallet)
			require.NoError(t, h.forward(connected), "an engine forwards before it has a vote")

			require.NoError(t, depart())
			for _, client := range []*http.Client{connected, h.http(wallet)} {
				err := h.forward(client)
				require.ErrorContains(t, err, "is not an engine")
				require.Equal(t, api.ReasonAgain, apiconnect.ReasonOf(err))
			}
		})
	}
}

// join runs another engine of a cluster.
func join(t *testing.T, leader *host, name string) *host {
	port := httptest.NewServer(http.NotFoundHandler()) // until the new engine announces its address
	defer port.Close()
	folder, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	keys, err := folder.Keys()
	require.NoError(t, err)
	csr, err := ca.Request(keys.Node)
	require.NoError(t, err)
	joined, err := leader.local.Admit(t.Context(), connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: folder.ID, Name: name, Role: api.RoleEngine, EngineAddress: port.Listener.Addr().String(),
	}))
	require.NoError(t, err)
	require.NoError(t, folder.SetMembership(joined.Msg))
	return run(t, folder)
}

// The clients here don't retry, and a secret that was created twice would be refused.
func TestChangesSurviveAHandover(t *testing.T) {
	leader := found(t, t.TempDir())
	followers := []*host{join(t, leader, "n2"), join(t, leader, "n3")}
	require.Eventually(t, func() bool {
		members := leader.Member.Store.Members()
		return len(members) == 3 && members[0].Voter && members[1].Voter && members[2].Voter
	}, time.Minute, 10*time.Millisecond)

	var created atomic.Int64
	var isOver atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer isOver.Store(true)
	for i, h := range slices.Repeat(followers, 2) {
		clients.Go(func() {
			for n := 0; !isOver.Load(); n++ {
				r := &api.PutSecretRequest{Name: fmt.Sprintf("key-%d-%d", i, n), Value: []byte("value")}
				_, err := h.local.PutSecret(t.Context(), connect.NewRequest(r))
				assert.NoError(t, err)
				created.Add(1)
			}
		})
	}
	awaitMore := func() {
		want := created.Load() + 20
		require.Eventually(t, func() bool { return created.Load() >= want }, time.Minute, time.Millisecond)
	}
	awaitMore()
	leader.stop()
	awaitMore()
}

// An operator can demote the very engine that forwards the request, even if that has only just joined.
func TestANewEngineForwardsItsOwnDemotion(t *testing.T) {
	leader := found(t, t.TempDir())
	follower := join(t, leader, "n2")

	demote := &api.UpdateNodeRequest{Node: "n2", Role: api.RoleAgent}
	_, err := follower.local.UpdateNode(t.Context(), connect.NewRequest(demote))
	require.NoError(t, err)
	require.Equal(t, api.RoleAgent, leader.View().Node(follower.folder.ID).Role)
}

// An engine is known by its key, which neither a renewal nor a new CA changes.
func TestAnEngineForwardsAfterARotation(t *testing.T) {
	h := found(t, t.TempDir())
	port := httptest.NewServer(http.NotFoundHandler())
	defer port.Close()
	key, csr := request(t)
	roots := h.wallet.Credentials().Roots // without a daemon, the leader keeps its own certificate
	clientOf := func(r *connect.Response[api.Membership], err error) *http.Client {
		require.NoError(t, err)
		wallet, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: r.Msg.Certificate, Roots: roots})
		require.NoError(t, err)
		return h.http(wallet)
	}
	old := clientOf(h.local.Admit(t.Context(), connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: "n2-id", Name: "n2", Role: api.RoleEngine, EngineAddress: port.Listener.Addr().String(),
	})))
	require.NoError(t, h.forward(old))

	signingCA := func() string { return ca.Digest(h.wallet.Credentials().Roots[0]) }
	oldCA := signingCA()
	_, err := h.local.RotateCA(t.Context(), connect.NewRequest(&api.RotateCARequest{}))
	require.NoError(t, err)
	require.Eventually(t, func() bool { return signingCA() != oldCA }, time.Minute, 10*time.Millisecond)
	require.NoError(t, h.forward(old), "on the open connection")

	nodes := apiconnect.NewNodeServiceClient(old, "https://"+h.Address())
	renewed := clientOf(nodes.Renew(t.Context(), connect.NewRequest(&api.RenewRequest{Csr: csr})))
	require.NoError(t, h.forward(renewed))
}
