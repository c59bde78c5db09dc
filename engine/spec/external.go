package spec

import (
	"slices"

	"orch/engine/api"
)

// MayHaveVolume reports whether a node's Docker has a volume of that name, or doesn't report its volumes.
func MayHaveVolume(n *api.Node, name string) bool {
	docker := Runtime(n, api.RuntimeDocker)
	return !docker.GetListsVolumes() || slices.Contains(docker.Volumes, name)
}

// ListsVolume reports whether a node's Docker is known to have a volume of that name.
func ListsVolume(n *api.Node, name string) bool {
	return slices.Contains(Runtime(n, api.RuntimeDocker).GetVolumes(), name)
}

// MayHaveNetwork reports whether a node's Docker has a network that orch didn't create, or doesn't
// report its networks.
func MayHaveNetwork(n *api.Node, name string) bool {
	networks := Runtime(n, api.RuntimeDocker).GetNetworks()
	// Unlike volumes, networks have no flag for whether they are reported, so an empty list means unknown.
	return len(networks) == 0 || slices.Contains(networks, name)
}

// ListsNetwork reports whether a node's Docker is known to have a network of that name that orch didn't create.
func ListsNetwork(n *api.Node, name string) bool {
	return slices.Contains(Runtime(n, api.RuntimeDocker).GetNetworks(), name)
}

// IsDockerNetwork reports whether a stack expects a network to exist in Docker. External alone doesn't tell, because it
// is also set for a network of another stack.
func IsDockerNetwork(n *api.NetworkSpec) bool { return n.External && !IsInOtherStack(n.Name) }

// HasDockerNames reports whether the name of an external network means one on which Docker gives names to containers.
func HasDockerNames(network string) bool {
	isPredefined := network == "host" || network == "none" || network == "bridge"
	return !isPredefined && !IsInOtherStack(network)
}
