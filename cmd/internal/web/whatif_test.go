package web

import (
	"context"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestWhatIfANodeIsLost(t *testing.T) {
	p := newStackPage(t)
	p.has(p.open("/what-if")(), `id="name"`, `id="value"`, `id="playbook"`, `!id="result"`)
	p.client.loss = &api.PreviewLossResponse{Tasks: []*api.PlannedTask{{Replaces: "shop/web.1#1", Node: "b"}}}
	p.has(p.open("/what-if?node=a")(), "The cluster would tolerate the loss of a", `href="/node/b"`)
	p.client.loss.Tasks = append(p.client.loss.Tasks, &api.PlannedTask{Replaces: "shop/db.1#1", Reason: evil})
	p.has(p.open("/what-if?node=a")(), "1 task could not be replaced", "!notice good")
	p.client.loss.Risk = &api.NodeRisk{
		Node: "a", Sites: []string{"shop.example.com"},
		Volumes: []*api.VolumeRisk{{Id: "shop/data", Protection: "no backup", Unprotected: true}},
	}
	p.has(p.open("/what-if?node=a")(), "shop.example.com would go down", "shop/data", "no backup")
	p.client.loss.NoQuorum = true
	p.has(p.open("/what-if?node=a")(), "would lose its quorum")
}

// simulatingCluster counts its simulations.
type simulatingCluster struct {
	*cluster
	simulations atomic.Int32
}

func (c *simulatingCluster) PreviewLoss(
	context.Context, *connect.Request[api.PreviewLossRequest],
) (*connect.Response[api.PreviewLossResponse], error) {
	c.simulations.Add(1)
	return respond(c.cluster, &api.PreviewLossResponse{})
}

func TestWhatIfSimulatesOncePerPageLoad(t *testing.T) {
	c := &simulatingCluster{cluster: newFake(1)}
	logins, key := SingleUseLogins(c)
	b := visit(t, listen(t, logins))
	b.get("/login?key=" + key)
	b.get("/what-if?node=a")
	b.get("/what-if?node=b")
	for _, node := range []string{"a", "b", "a"} {
		require.Contains(t, b.events("/what-if?node="+node)(), "Without "+node)
	}
	require.EqualValues(t, 2, c.simulations.Load())
	b.get("/what-if?node=a")
	require.EqualValues(t, 3, c.simulations.Load(), "a reload simulates again")
}
