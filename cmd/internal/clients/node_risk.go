package clients

import (
	"context"
	"time"

	"orch/engine/api"
)

// riskTimeout is how long a command waits to learn what depends on its nodes.
const riskTimeout = 3 * time.Second

// NodeRisks returns what depends on each node, for a stack or for all. Commands only add a note with it, so it returns
// nil instead of an error, as when the cluster is too old.
func NodeRisks(ctx context.Context, client Cluster, stack string) *api.ListNodeRisksResponse {
	ctx, cancel := context.WithTimeout(ctx, riskTimeout)
	defer cancel()
	r, err := Call(ctx, client.ListNodeRisks, &api.ListNodeRisksRequest{Stack: stack})
	if err != nil {
		return nil
	}
	return r
}
