package docker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// clusterFilter returns the filter for objects of this cluster with the given labels.
func (r *Runtime) clusterFilter(labels ...string) filters.Args {
	f := filters.NewArgs(filters.Arg("label", labelCluster+"="+r.cfg.Cluster))
	for _, l := range labels {
		f.Add("label", l)
	}
	return f
}

// uniqueName returns the name to use if another cluster on this host uses name.
func (r *Runtime) uniqueName(name string) string {
	id := taskfiles.FolderName(r.cfg.Cluster)
	return name + "_" + id[len(id)-hashLength:]
}

// attached is a network of a task with its name in Docker.
type attached struct {
	*api.TaskNetwork
	name string
}

// knownNetwork is a network that exists in Docker.
type knownNetwork struct{ name, subnet string }

// ensureNetworks creates the missing networks of t and returns all of them.
func (r *Runtime) ensureNetworks(ctx context.Context, t *task.Task) ([]attached, error) {
	all := make([]attached, len(t.Networks))
	for i, n := range t.Networks {
		all[i] = attached{n, n.Spec.Name}
		if err := r.blockLinkLocal(n); err != nil {
			return nil, err
		}
		if n.Spec.External {
			continue
		}
		var err error
		if all[i].name, err = r.ensureNetwork(ctx, t.Owner(n), n); err != nil {
			return nil, fmt.Errorf("cannot create network %q: %w", n.Spec.Name, err)
		}
	}
	return all, nil
}

// blockLinkLocal returns an error unless a task that may not reach link-local addresses is kept from them on a network.
func (r *Runtime) blockLinkLocal(n *api.TaskNetwork) error {
	if !n.BlocksLinkLocal {
		return nil
	}
	if r.cfg.Plane == nil {
		return task.OfHost(errors.New("this node can't keep a confined stack from link-local addresses: run orch as " +
			"root on Docker's host, or have an admin give the stack's operator the grant link-local"))
	}
	if err := r.cfg.Plane.BlockLinkLocal(n.Address); err != nil {
		return task.OfHost(fmt.Errorf("cannot keep a confined stack from link-local addresses: %w", err))
	}
	return nil
}

// ensureNetwork creates a stack's network if it is missing or has changed, and returns its name in Docker.
func (r *Runtime) ensureNetwork(ctx context.Context, stack string, n *api.TaskNetwork) (string, error) {
	key := stack + "/" + n.Spec.Name
	unlock, err := r.busy.Lock(ctx, "network "+key)
	if err != nil {
		return "", err
	}
	defer unlock()
	r.mu.Lock()
	had, known := r.networks[key]
	r.mu.Unlock()
	if known && had.subnet == n.Subnet {
		return had.name, nil
	}
	name, err := r.findOrCreateNetwork(ctx, stack, n)
	if err != nil {
		return "", err
	}
	if r.cfg.Plane != nil && n.Vni > 0 {
		if err := r.cfg.Plane.Attach(n); err != nil {
			return "", err
		}
	}
	r.mu.Lock()
	r.networks[key] = knownNetwork{name, n.Subnet}
	r.mu.Unlock()
	return name, nil
}

// subnetsLock is held while a network is created or removed: Docker stops listing one before it has freed its subnet.
const subnetsLock = "subnets"

// findOrCreateNetwork returns the name of a stack's network in Docker, after removing those that are in its way.
func (r *Runtime) findOrCreateNetwork(ctx context.Context, stack string, n *api.TaskNetwork) (name string, err error) {
	unlock, err := r.busy.Lock(ctx, subnetsLock)
	if err != nil {
		return "", err
	}
	defer unlock()
	found, err := r.docker().NetworkList(ctx, network.ListOptions{Filters: r.clusterFilter(labelNetwork)})
	if err != nil {
		return "", r.plain(err)
	}
	for _, old := range found {
		hasSameName := old.Labels[labelNetwork] == stack+"/"+n.Spec.Name
		if hasSameName && hasSettings(old, n) {
			name = old.Name
			continue
		}
		// Docker can't change the settings of a network, so one with other settings is replaced.
		if hasSameName || r.isInTheWay(old, n) {
			if err := r.removeOutdated(ctx, old); err != nil {
				return "", err
			}
		}
	}
	if name != "" {
		return name, nil
	}
	return r.createNetwork(ctx, stack, n)
}

// hasSettings reports whether a network in Docker has the settings that n requires.
func hasSettings(existing network.Summary, n *api.TaskNetwork) bool {
	if existing.Internal != n.Spec.Internal {
		return false
	}
	if n.Subnet == "" {
		return true // Docker chooses the subnet
	}
	return slices.ContainsFunc(existing.IPAM.Config, func(c network.IPAMConfig) bool { return c.Subnet == n.Subnet })
}

func (r *Runtime) createNetwork(ctx context.Context, stack string, n *api.TaskNetwork) (string, error) {
	labels := map[string]string{}
	maps.Copy(labels, n.Spec.Labels)
	labels[labelCluster] = r.cfg.Cluster
	labels[labelStack] = stack
	labels[labelNetwork] = stack + "/" + n.Spec.Name
	opts := network.CreateOptions{
		Driver: "bridge", Internal: n.Spec.Internal, Labels: labels, Options: map[string]string{},
	}
	if n.Subnet != "" {
		opts.IPAM = &network.IPAM{Config: []network.IPAMConfig{{Subnet: n.Subnet}}}
	}
	if r.cfg.Plane != nil && n.Vni > 0 {
		opts.Options[bridgeOption] = r.cfg.Plane.Bridge(n.Vni)
		opts.Options["com.docker.network.driver.mtu"] = strconv.Itoa(int(n.Mtu))
	}
	name := "orch_" + stack + "_" + n.Spec.Name
	err := r.createOnlyNetwork(ctx, name, opts)
	if cerrdefs.IsConflict(err) {
		// Either Docker has just completed a call that was canceled, or someone else's network has the name.
		other, inspectErr := r.docker().NetworkInspect(ctx, name, network.InspectOptions{})
		if inspectErr != nil && !isNotFound(inspectErr) {
			return "", r.plain(inspectErr)
		}
		if other.Labels[labelCluster] == r.cfg.Cluster && other.Labels[labelNetwork] == labels[labelNetwork] {
			return "", task.OfHost(errors.New("its creation for an earlier task was still in progress"))
		}
		name = r.uniqueName(name)
		err = r.createOnlyNetwork(ctx, name, opts)
	}
	if err != nil {
		return "", networkError(r.plain(err))
	}
	return name, nil
}

// createOnlyNetwork creates a network, or returns a conflict if another one has its name. Before version 25, Docker
// lets two calls at the same time create the same name, and then starts no container on either network. Of two such
// callers, at least the later one sees both networks here, and gives way.
func (r *Runtime) createOnlyNetwork(ctx context.Context, name string, opts network.CreateOptions) error {
	created, err := r.docker().NetworkCreate(ctx, name, opts)
	if err != nil {
		return err
	}
	// The filter also matches longer names.
	byName := filters.NewArgs(filters.Arg("name", name))
	similar, err := r.docker().NetworkList(ctx, network.ListOptions{Filters: byName})
	if err != nil {
		return err
	}
	isNamesake := func(other network.Summary) bool { return other.Name == name && other.ID != created.ID }
	if !slices.ContainsFunc(similar, isNamesake) {
		return nil
	}
	if err := r.docker().NetworkRemove(ctx, created.ID); err != nil {
		return err
	}
	return cerrdefs.ErrConflict.WithMessage("another network named " + name + " was created at the same time")
}

// missingChain matches what iptables says when Docker adds a rule to one of its chains that no longer exists.
var missingChain = lazyregexp.New(`iptables .* DOCKER.*(No chain/target/match|Chain '.*' does not exist)`)

// networkError adds to Docker's terse errors how to fix them.
func networkError(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "non-overlapping IPv4 address pool"), strings.Contains(text, "fully subnetted"):
		//lint:ignore ST1005 Docker is a name
		return fmt.Errorf("Docker has no free subnet left: remove unused networks (docker network prune), "+
			"give the network a subnet, or widen default-address-pools in Docker's daemon.json: %w", err)
	case missingChain.MatchString(text):
		//lint:ignore ST1005 Docker is a name
		return task.OfHost(fmt.Errorf("Docker's firewall rules are missing on this node: %s (%w)",
			task.RestoreDockerRules, err))
	case strings.Contains(text, "Pool overlaps"): // perhaps with itself: Docker completes a call that was canceled
		return task.OfHost(fmt.Errorf("its subnet overlaps that of another network on this node: %w", err))
	case strings.Contains(text, "is ambiguous"): // the loser of the race in createOnlyNetwork is about to give way
		return task.OfHost(fmt.Errorf("two networks on this node have the same name; if that lasts, remove the one "+
			"that no container uses, by its id in `docker network ls`: %w", err))
	}
	return err
}

func (r *Runtime) forgetNetworks() {
	r.mu.Lock()
	clear(r.networks)
	r.mu.Unlock()
}
