package membership

import (
	"crypto/tls"
	"net/http"

	"connectrpc.com/connect"

	"orch/engine/api/apiconnect"
	"orch/engine/membership/enginepool"
)

// leaderClient reaches the leader, directly if it can, or else through another engine. Only one goroutine may use it.
type leaderClient struct {
	addresses func() []string // of the other engines, the leader's first
	config    *tls.Config

	leader string // the address of the leader when pool was created
	pool   *http.Client
	nodes  apiconnect.NodeServiceClient
}

// connectTo returns a client for the leader at an address, which is "" while that is unknown.
func (c *leaderClient) connectTo(leader string) apiconnect.NodeServiceClient {
	// A pool stays with the engine that has answered last. A former leader would go on forwarding the requests, and
	// they would fail whenever it restarts or hangs. A new pool tries the new leader first.
	// Losing the leader counts as a change too, because the connection to it may hang while another engine reaches it.
	if c.pool == nil || leader != c.leader {
		c.disconnect()
		c.leader = leader
		c.pool = enginepool.New(c.addresses, c.config)
		c.nodes = apiconnect.NewNodeServiceClient(c.pool, enginepool.URL, connect.WithGRPC())
	}
	return c.nodes
}

// disconnect closes the connection. The next request opens another one.
func (c *leaderClient) disconnect() {
	if c.pool != nil {
		c.pool.CloseIdleConnections()
	}
}
