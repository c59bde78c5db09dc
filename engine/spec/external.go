package spec

import (
	"regexp"
	"slices"

	"orch/engine/api"
)

// HasVolume reports whether a node's Docker has a volume of that name, or doesn't report its volumes.
func HasVolume(n *api.Node, name string) bool {
	for _, r := range n.GetFacts().GetRuntimes() {
		if r.Name == api.RuntimeDocker && r.ListsVolumes {
			return slices.Contains(r.Volumes, name)
		}
	}
	return true
}

// ListsVolume reports whether a node's Docker is known to have a volume of that name.
func ListsVolume(n *api.Node, name string) bool {
	return slices.ContainsFunc(n.GetFacts().GetRuntimes(), func(r *api.RuntimeFacts) bool {
		return r.Name == api.RuntimeDocker && slices.Contains(r.Volumes, name)
	})
}

// HasNetwork reports whether a node's Docker has a network that orch didn't create, or doesn't
// report its networks.
func HasNetwork(n *api.Node, name string) bool {
	for _, r := range n.GetFacts().GetRuntimes() {
		if r.Name == api.RuntimeDocker && len(r.Networks) > 0 {
			return slices.Contains(r.Networks, name)
		}
	}
	return true
}

// ListsNetwork reports whether a node's Docker is known to have a network of that name that orch didn't create.
func ListsNetwork(n *api.Node, name string) bool {
	return slices.ContainsFunc(n.GetFacts().GetRuntimes(), func(r *api.RuntimeFacts) bool {
		return r.Name == api.RuntimeDocker && slices.Contains(r.Networks, name)
	})
}

// HasDockerNames reports whether the name of an external network means one on which Docker gives names to containers.
func HasDockerNames(network string) bool {
	return !Elsewhere(network) && network != "host" && network != "none" && network != "bridge"
}

var composeProject = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// IsComposeProject reports whether a service's compose_project may have this value.
func IsComposeProject(name string) bool { return composeProject.MatchString(name) }
