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

	leader string // the address of the leader at the last call of connectTo
	pool   *http.Client
	nodes  apiconnect.NodeServiceClient
}

// connectTo returns a client for the leader at an address, which is "" while that is unknown.
func (c *leaderClient) connectTo(leader string) apiconnect.NodeServiceClient {
	// A pool stays with the engine that has answered last. A former leader would go on forwarding the requests, and
	// they would fail whenever it restarts or hangs. A new pool tries the new leader first.
	// That also applies to a leader that is back after this engine was cut off from it.
	hasNewLeader := leader != "" && leader != c.leader
	c.leader = leader
	if c.pool == nil || hasNewLeader {
		c.disconnect()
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
