package draft

import (
	"context"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

const (
	// firstReportTimeout is how long a draft waits for the first report of a node. On a single machine, `orch run`
	// starts the cluster, and its request arrives first. The agent then waits up to five seconds for Docker.
	firstReportTimeout = 15 * time.Second
	// connectTimeout is how long a draft waits for a node that may be connecting, as after a restart or an election.
	connectTimeout = 2 * time.Second
)

// awaitFirstReport waits until a node has reported its runtimes. After a timeout, the caller or the scheduler explains
// what is missing.
func (b *Builder) awaitFirstReport(ctx context.Context) {
	b.awaitNodes(ctx, firstReportTimeout, func(n *api.Node) bool { return len(n.GetFacts().GetRuntimes()) > 0 })
}

// awaitDockerNodes returns the nodes that can resolve images, sorted by name.
func (b *Builder) awaitDockerNodes(ctx context.Context) []*api.Node {
	b.awaitFirstReport(ctx)
	nodes := b.awaitNodes(ctx, connectTimeout, canUseDocker)
	slices.SortFunc(nodes, func(a, b *api.Node) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

func canUseDocker(n *api.Node) bool {
	return n.Status == api.NodeUp && spec.HasRuntime(n, api.RuntimeDocker)
}

// awaitNodes returns the nodes that match, as soon as there is one, or nil after the timeout.
func (b *Builder) awaitNodes(ctx context.Context, timeout time.Duration, matches func(*api.Node) bool) []*api.Node {
	if found := filter(b.View().Nodes(), matches); len(found) > 0 {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	w := b.Watch()
	defer w.Stop()
	for {
		found := filter(b.View().Nodes(), matches)
		if len(found) > 0 {
			return found
		}
		select {
		case <-w.Wake():
			w.Take()
		case <-ctx.Done():
			return nil
		}
	}
}

// awaitSession gives a node that is up the time to connect to this leader. If it doesn't, queries fail and say so.
func (b *Builder) awaitSession(ctx context.Context, n *api.Node) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	b.Nodes.AwaitConnected(ctx, n.Id)
}
