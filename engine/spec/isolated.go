package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// WhyIsolated returns why a node can't connect to its containers, or "" if it can.
func WhyIsolated(n *api.Node) string { return Runtime(n, api.RuntimeDocker).GetIsolated() }

// HasNetworkCheck reports whether a task or one of its sidecars has a health check that connects to its container.
func HasNetworkCheck(t *api.TaskSpec) bool {
	connects := func(c *api.HealthCheck) bool { return c.GetType() == api.HealthHTTP || c.GetType() == api.HealthTCP }
	return t.GetRuntime() == api.RuntimeDocker &&
		(slices.ContainsFunc(api.Checks(t), connects) || slices.ContainsFunc(sidecarTasks(t), HasNetworkCheck))
}

// PodmanLimits says what is known not to work on a node for which HasPodman holds.
const PodmanLimits = "volume(owner = ...) has no effect, `orch volume ls` and `orch volume rm` miss its volumes, and " +
	"`orch logs -f` may miss a task's last lines"

// HasPodman reports whether Podman stands in for Docker on a node.
func HasPodman(n *api.Node) bool {
	return strings.HasPrefix(Runtime(n, api.RuntimeDocker).GetVersion(), api.PodmanVersionPrefix)
}
