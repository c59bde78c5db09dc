package docker_test

import (
	"context"
	"encoding/json"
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

	"orch/agent/runtime/docker"
	"orch/agent/task"
	"orch/engine/api"
)

// Before version 25, Docker looks for a network of the same name and then creates the new one, without a lock between
// the two steps (moby/moby#20648). Two clusters on one host can therefore each get a network of that name.
func TestTwoClustersCreateANetworkAtOnce(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	name := "orch_" + cluster + "_default"
	t.Setenv("DOCKER_HOST", racingDocker(t, c, name))
	rt := open(t, cluster, secrets)

	x := taskOnNetwork(t, rt, cluster, ref)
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

// The cluster that wins that race can't start a container until the other one has removed its network.
func TestANetworksNamesakeIsTheHostsFault(t *testing.T) {
	c, cluster, ref, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	x := taskOnNetwork(t, rt, cluster, ref)
	_, err := rt.Start(t.Context(), x)
	require.NoError(t, err)
	require.NoError(t, rt.Remove(t.Context(), x.ID))

	namesake := createNamesake(t, c, "orch_"+cluster+"_default")
	if namesake == "" {
		return // this version of Docker has no such race
	}
	_, err = rt.Start(t.Context(), x)
	assert.True(t, task.IsHostFault(err), "the same task is tried again after %v", err)

	require.NoError(t, c.NetworkRemove(t.Context(), namesake))
	require.NoError(t, rt.Remove(t.Context(), x.ID))
	observed, err := rt.Start(t.Context(), x)
	require.NoError(t, err)
	assert.Equal(t, task.Running, observed.Phase)
}

// createNamesake creates a second network of a name, and returns its id, or "" if Docker refuses. Docker's own client
// always asks the daemon to look for duplicates, so the request is written by hand.
func createNamesake(t *testing.T, c *client.Client, name string) string {
	body := strings.NewReader(fmt.Sprintf(`{"Name": %q}`, name))
	direct := http.Client{Transport: transportTo(c)}
	response, err := direct.Post("http://docker/networks/create", "application/json", body)
	require.NoError(t, err)
	defer response.Body.Close()
	if response.StatusCode == http.StatusConflict {
		return ""
	}
	require.Equal(t, http.StatusCreated, response.StatusCode)
	var created network.CreateResponse
	require.NoError(t, json.NewDecoder(response.Body).Decode(&created))
	return created.ID
}

func transportTo(c *client.Client) *http.Transport {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return c.Dialer()(ctx) }
	return &http.Transport{DialContext: dial, DisableKeepAlives: true}
}

// taskOnNetwork returns a task on the default network of a stack that has the cluster's name.
func taskOnNetwork(t *testing.T, rt *docker.Runtime, cluster, image string) *task.Task {
	stack := cluster
	x := &task.Task{
		ID: stack + "/app.1#1", Cluster: cluster, Stack: stack, Service: "app", Slot: stack + "/app.1",
		Spec: waiting(image), Networks: []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "default"}}},
	}
	t.Cleanup(func() {
		assert.NoError(t, rt.Remove(context.Background(), x.ID))
		assert.NoError(t, rt.Prune(context.Background(), nil, true))
	})
	return x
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
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: transportTo(c),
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
