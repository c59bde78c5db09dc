package hosts

import (
	"testing"

	"github.com/stretchr/testify/require"
)

//orch:covers agent/dataplane

// TestCleanupOnAHost: the commands that prepare a reboot only return when Docker has nothing left to remove.
func TestCleanupOnAHost(t *testing.T) {
	t.Parallel()
	w := newDockerHosts(t, 1)
	h := w.Hosts[0]
	requireClean := func(t *testing.T) {
		t.Helper()
		networks, err := h.RunDocker(t.Context(), "network", "ls", "--quiet", "--filter", "name=orch_")
		require.NoError(t, err)
		require.Empty(t, networks, "networks")
		containers, err := h.RunDocker(t.Context(), "ps", "--all", "--quiet")
		require.NoError(t, err)
		require.Empty(t, containers, "containers")
	}
	const service = `mode = "global", ports = [port(8888, publish = 8080)]`
	w.Orch(h, "cluster", "init", "--advertise", h.Addr)
	w.Deploy("shop", service)
	w.Deploy("wiki", `mode = "global"`)

	t.Run("drain", func(t *testing.T) {
		require.NotContains(t, w.on(t).Orch(h, "node", "drain", h.Name, "--stop", "--wait"), "may remain")
		requireClean(t)
	})
	w.Orch(h, "node", "activate", h.Name)
	w.Eventually("the task is back", func() bool { return len(w.Containers("shop", h)) == 1 })

	t.Run("down", func(t *testing.T) {
		proxies, err := h.Processes("orch-proxy")
		require.NoError(t, err)
		require.NotEmpty(t, proxies)
		require.NotContains(t, w.on(t).Orch(h, "down"), "may remain")
		requireClean(t)
		proxies, err = h.Processes("orch-proxy")
		require.NoError(t, err)
		require.Empty(t, proxies)
	})
	w.Start(h)
	w.Eventually("the stack starts again", func() bool { return w.Command(h, "stack", "start", "shop").Run() == nil })
}
