package membership

import (
	"context"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/ca"
)

// namedEngine responds to announcements with its name.
type namedEngine struct {
	apiconnect.UnimplementedNodeServiceHandler
	name string
}

func (e namedEngine) Announce(
	context.Context, *connect.Request[api.AnnounceRequest],
) (*connect.Response[api.AnnounceResponse], error) {
	return connect.NewResponse(&api.AnnounceResponse{Membership: &api.Membership{Name: e.name}}), nil
}

func TestAnnouncementsFollowTheLeader(t *testing.T) {
	authority, err := ca.New()
	require.NoError(t, err)
	wallet, err := authority.Wallet(ca.Subject{Role: ca.Engine, ID: "follower"})
	require.NoError(t, err)
	addresses := map[string]string{}
	for _, name := range []string{"old", "new"} {
		_, handler := apiconnect.NewNodeServiceHandler(namedEngine{name: name})
		server := httptest.NewUnstartedServer(handler)
		server.TLS = wallet.Server()
		server.EnableHTTP2 = true
		server.StartTLS()
		t.Cleanup(server.Close)
		addresses[name] = server.Listener.Addr().String()
	}

	// Only one engine is listed, so that no other can win the race for a new connection.
	var listed string
	client := &leaderClient{addresses: func() []string { return []string{listed} }, config: wallet.Client(ca.ProtoHTTP)}
	defer client.disconnect()
	announce := func(leader, reachable string) {
		t.Helper()
		listed = addresses[reachable]
		r, err := client.connectTo(addresses[leader]).Announce(t.Context(), connect.NewRequest(&api.AnnounceRequest{}))
		require.NoError(t, err)
		require.Equal(t, reachable, r.Msg.Membership.Name)
	}
	announce("old", "old")
	announce("new", "new")

	// The path to the leader breaks, and is repaired.
	announce("", "old")
	announce("new", "new")
}
