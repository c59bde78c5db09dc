package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// adminCluster has two tasks and a volume on n1, an empty node n2, and a node n3 that is down.
type adminCluster struct{ *cluster }

func newAdminCluster() *adminCluster {
	c := &adminCluster{newFake(2)}
	c.role = api.RoleAdmin
	return c
}

func (c *adminCluster) ListNodes(
	context.Context, *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	labels := map[string]string{"disk": evil}
	return respond(c.cluster, &api.ListNodesResponse{Leader: "n", Nodes: []*api.Node{
		{Id: "n", Name: "n1", Status: api.NodeUp, Availability: api.NodeActive, Labels: labels},
		{Id: "2", Name: "n2", Status: api.NodeUp, Availability: api.NodeActive},
		{Id: "3", Name: "n3", Status: api.NodeDown, Availability: api.NodeDrain, StatusReason: evil},
	}})
}

func (c *adminCluster) GetUsage(
	context.Context, *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	usage := &api.NodeUsage{Cpus: 2, MemoryUsed: 1 << 30, MemoryTotal: 4 << 30}
	return respond(c.cluster, &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{"n1": usage, "n2": usage}})
}

func (c *adminCluster) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	return respond(c.cluster, &api.ListVolumesResponse{Volumes: []*api.VolumeStatus{
		{Id: "shop/data", Slots: []string{"shop/web.2"}, Row: &api.Volume{NodeId: "n", Exists: true}},
	}})
}

func (c *adminCluster) UpdateNode(
	_ context.Context, r *connect.Request[api.UpdateNodeRequest],
) (*connect.Response[api.UpdateNodeResponse], error) {
	c.did = append(c.did, r.Msg.Availability+" "+r.Msg.Node)
	return respond(c.cluster, &api.UpdateNodeResponse{})
}

func TestNodeViews(t *testing.T) {
	b := overviewBrowser(t, newAdminCluster())
	for path, all := range map[string][]string{
		"/nodes": {"4 CPUs", "activate-node", "1 task will move to other nodes: shop/web.1.", "volumes: shop/data",
			"&lt;script"},
		"/node/n1": {"disk=&lt;script", "/what-if?node=n1", "/volume/shop/data", "web.1%231", "% of 2 CPUs"},
		"/node/n3": {"It has been down", "it stopped sending heartbeats", "No tasks run here"},
	} {
		_, text := b.get(path)
		require.NotContains(t, text, "<script>a")
		for _, want := range all {
			require.Contains(t, text, want, path)
		}
	}
	code, _ := b.get("/node/n4")
	require.Equal(t, http.StatusNotFound, code)
}

func TestNodeActions(t *testing.T) {
	c := newAdminCluster()
	for _, name := range []string{"drain-node", "pause-node", "activate-node"} {
		_, err := actionNamed(name)(t.Context(), c, url.Values{"node": {"n1"}})
		require.NoError(t, err)
	}
	require.Equal(t, []string{"drain n1", "pause n1", "active n1"}, c.did)
	c.role = api.RoleDeploy
	_, text := overviewBrowser(t, c).get("/nodes")
	require.NotContains(t, text, "drain-node")
}

func TestDrainSaysWhatCannotMove(t *testing.T) {
	_, cs := overviewState(t, newAdminCluster())
	effects := func(volumes *listedVolumes) string {
		return strings.Join(cs.drainEffects(cs.nodeNamed("n1"), cs.tasks.Tasks, volumes), "\n")
	}
	require.Contains(t, effects(&listedVolumes{err: errors.New("timed out")}), "the volumes can't be listed")
	cs.nodeNamed("n2").Availability = api.NodePause
	require.Contains(t, effects(&listedVolumes{}), "2 tasks can't move, because no other node is active")
	cs.service("shop/web").Mode = api.ModeGlobal
	require.Contains(t, effects(&listedVolumes{}), "2 tasks will stop")
}

func TestNodeWithoutAWorkingDockerIsNotGreen(t *testing.T) {
	c := newAdminCluster()
	_, cs := overviewState(t, c)
	p, n := stackPage{T: t, cs: cs}, cs.nodeNamed("n1")
	cs.nodes.Nodes = []*api.Node{n}
	n.Facts = &api.NodeFacts{Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker, Error: "no answer " + evil}}}
	pages := func() []string {
		return []string{cs.nodeCards(nil).Render(), p.openWith(c, "/nodes")(), p.openWith(c, "/node/n1")()}
	}
	for _, page := range pages() {
		p.has(page, `good">up`, "!no answer") // nothing needs Docker
	}
	before := cs.states()
	cs.service("shop/web").Runtime = api.RuntimeDocker
	for i, page := range pages() {
		p.has(page, `warn">Docker unavailable`, `!good">up`)
		require.Equal(t, i > 0, strings.Contains(page, "no answer"))
	}
	require.NotEqual(t, before, cs.states(), "the overview must ask the doctor again")
	n.Status = api.NodeDown
	require.Equal(t, badge{"down", bad}, cs.nodeState(n))
}
