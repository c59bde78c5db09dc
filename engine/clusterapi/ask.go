package clusterapi

import (
	"context"
	"errors"
	"sync"
	"time"

	"orch/engine/api"
)

// nodeReply is a node's answer to a query, or the reason why it gave none.
type nodeReply struct {
	node   *api.Node
	answer *api.Answer
	err    error
}

// askAll sends a query to nodes concurrently, and returns their replies in the same order.
func askAll(ctx context.Context, sessions Nodes, nodes []*api.Node, query *api.Ask) []nodeReply {
	replies := make([]nodeReply, len(nodes))
	var work sync.WaitGroup
	for i, n := range nodes {
		reply := &replies[i]
		reply.node = n
		if n.Status != api.NodeUp {
			reply.err = errors.New("it is " + n.Status)
			continue
		}
		work.Go(func() {
			if !sessions.AwaitConnected(ctx, n.Id) {
				reply.err = errors.New("it is not connected")
				return
			}
			reply.answer, reply.err = sessions.Ask(ctx, n.Id, &api.Ask{What: query.What}) // a copy, as Ask sets its id
		})
	}
	work.Wait()
	return replies
}

// connections is what Nodes and LogSource have in common.
type connections interface {
	AwaitConnected(ctx context.Context, node string) bool
}

// connectsWithin reports whether a node is connected, or connects before a timeout.
func connectsWithin(ctx context.Context, c connections, nodeID string, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.AwaitConnected(ctx, nodeID)
}

// isConnected reports whether a node is connected now.
func isConnected(c connections, nodeID string) bool {
	return connectsWithin(context.Background(), c, nodeID, 0)
}

// checkTimeout is the time limit for the nodes' answers to a check of networks or volumes.
const checkTimeout = 10 * time.Second
