package docker

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"orch/engine/api"
)

// guests returns the running containers on networks of stacks that don't belong to
// the cluster themselves. Docker can't remove a network while a container uses it.
func (r *Runtime) guests(ctx context.Context) ([]*api.Guest, error) {
	networks, err := r.docker().NetworkList(ctx, network.ListOptions{Filters: r.clusterFilter(labelNetwork)})
	if err != nil || len(networks) == 0 {
		return nil, err
	}
	ours := map[string]network.Summary{}
	for _, n := range networks {
		ours[n.ID] = n
	}
	containers, err := r.docker().ContainerList(ctx, container.ListOptions{})
	if err != nil {
		return nil, err
	}
	var all []*api.Guest
	for _, c := range containers {
		if c.Labels[labelCluster] == r.cfg.Cluster || c.NetworkSettings == nil || len(c.Names) == 0 {
			continue
		}
		for _, e := range c.NetworkSettings.Networks {
			if n, is := ours[e.NetworkID]; is {
				name := strings.TrimPrefix(c.Names[0], "/")
				all = append(all, &api.Guest{Network: n.Labels[labelNetwork], Container: name, DockerNetwork: n.Name})
			}
		}
	}
	slices.SortFunc(all, func(a, b *api.Guest) int {
		return cmp.Or(cmp.Compare(a.Network, b.Network), cmp.Compare(a.Container, b.Container))
	})
	return all, nil
}

// foreignNetworks returns the sorted names of the networks that no cluster of orch has created, or nil if the daemon
// can't list them.
func (r *Runtime) foreignNetworks(ctx context.Context) (names []string) {
	all, err := r.docker().NetworkList(ctx, network.ListOptions{})
	if err != nil {
		return nil
	}
	for _, n := range all {
		if n.Labels[labelNetwork] == "" {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// guestsOn returns the names of the guests on a network, or "" if none is known.
func (r *Runtime) guestsOn(ctx context.Context, dockerNetwork string) string {
	all, _ := r.guests(ctx) // the caller reports an error in any case
	var names []string
	for _, g := range all {
		if g.DockerNetwork == dockerNetwork {
			names = append(names, g.Container)
		}
	}
	return strings.Join(names, ", ")
}
