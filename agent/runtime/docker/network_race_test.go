package docker_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"testing"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/client"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

// Before version 25, Docker looks for a network of the same name and then creates the new one, without a lock between
// the two steps (moby/moby#20648). Two clusters on one host can therefore each get a network of that name.
func TestTwoClustersCreateANetworkAtOnce(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	stack := cluster
	name := "orch_" + stack + "_default"
	t.Setenv("DOCKER_HOST", racingDocker(t, c, name))
	rt := open(t, cluster, secrets)

	x := &task.Task{
		ID: stack + "/app.1#1", Cluster: cluster, Stack: stack, Service: "app", Slot: stack + "/app.1",
		Spec: waiting(ref), Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
	}
	t.Cleanup(func() {
		assert.NoError(t, rt.Remove(context.Background(), x.ID))
		assert.NoError(t, rt.Prune(context.Background(), nil, true))
	})
	observed, err := rt.Start(t.Context(), x)
	require.NoError(t, err)
	assert.Equal(t, task.Running, observed.Phase)

	other, err := c.NetworkInspect(t.Context(), name, network.InspectOptions{})
	require.NoError(t, err, "the other cluster can use its network")
	assert.Empty(t, other.Containers)
	ours := filters.NewArgs(filters.Arg("label", "orch.cluster="+cluster))
	networks, err := c.NetworkList(t.Context(), network.ListOptions{Filters: ours})
	require.NoError(t, err)
	assert.Len(t, networks, 1)
}

// racingDocker returns the address of a proxy for Docker. The first request to create a network loses a race: someone
// else creates one of that name, too late for Docker's check.
func racingDocker(t *testing.T, c *client.Client, name string) string {
	var first sync.Once
	loseRace := func(r *http.Request) {
		other, err := c.NetworkCreate(r.Context(), name, network.CreateOptions{})
		assert.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, c.NetworkRemove(context.Background(), other.ID)) })

		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		unchecked := strings.Replace(string(body), `"CheckDuplicate":true`, `"CheckDuplicate":false`, 1)
		r.Body = io.NopCloser(strings.NewReader(unchecked))
		r.ContentLength = int64(len(unchecked))
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return c.Dialer()(ctx) }
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: dial},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker"
			if strings.HasSuffix(r.Out.URL.Path, "/networks/create") {
				first.Do(func() { loseRace(r.Out) })
			}
		},
	})
	t.Cleanup(proxy.Close)
	return fmt.Sprintf("tcp://%s", proxy.Listener.Addr())
}
