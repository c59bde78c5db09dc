package docker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// ours returns the filter for objects of this cluster with the given labels.
func (r *Runtime) ours(labels ...string) filters.Args {
	f := filters.NewArgs(filters.Arg("label", labelCluster+"="+r.cfg.Cluster))
	for _, l := range labels {
		f.Add("label", l)
	}
	return f
}

// uniqueName returns the name to use if another cluster on this host uses name.
func (r *Runtime) uniqueName(name string) string {
	id := taskfiles.FolderName(r.cfg.Cluster)
	return name + "_" + id[len(id)-6:]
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
	found, err := r.docker().NetworkList(ctx, network.ListOptions{Filters: r.ours(labelNetwork)})
	if err != nil {
		return "", r.plain(err)
	}
	there := func(c network.IPAMConfig) bool { return c.Subnet == n.Subnet }
	for _, old := range found {
		switch same := old.Labels[labelNetwork] == stack+"/"+n.Spec.Name; {
		case same && old.Internal == n.Spec.Internal && (n.Subnet == "" || slices.ContainsFunc(old.IPAM.Config, there)):
			name = old.Name
		case same, r.isInTheWay(old, n):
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

func (r *Runtime) createNetwork(ctx context.Context, stack string, n *api.TaskNetwork) (string, error) {
	labels := map[string]string{}
	maps.Copy(labels, n.Spec.Labels)
	labels[labelCluster], labels[labelStack], labels[labelNetwork] = r.cfg.Cluster, stack, stack+"/"+n.Spec.Name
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
	_, err := r.docker().NetworkCreate(ctx, name, opts)
	if cerrdefs.IsConflict(err) {
		switch other, err := r.docker().NetworkInspect(ctx, name, network.InspectOptions{}); {
		case err != nil && !absent(err):
			return "", r.plain(err)
		case other.Labels[labelCluster] == r.cfg.Cluster && other.Labels[labelNetwork] == labels[labelNetwork]:
			return "", task.OfHost(errors.New("its creation for an earlier task was still in progress"))
		}
		name = r.uniqueName(name)
		_, err = r.docker().NetworkCreate(ctx, name, opts)
	}
	if err != nil {
		return "", networkError(r.plain(err))
	}
	return name, nil
}

// missingChain matches what iptables says when Docker adds a rule to one of its chains that no longer exists.
var missingChain = regexp.MustCompile(`iptables .* DOCKER.*(No chain/target/match|Chain '.*' does not exist)`)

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
	}
	return err
}

func (r *Runtime) forgetNetworks() {
	r.mu.Lock()
	clear(r.networks)
	r.mu.Unlock()
}

// Prune removes the networks of all stacks that keep doesn't contain, and with volumes also their volumes with
// on_remove = "delete". Those still in use are left for a later call.
func (r *Runtime) Prune(ctx context.Context, keep map[string]bool, volumes bool) error {
	networks, err := r.docker().NetworkList(ctx, network.ListOptions{Filters: r.ours(labelNetwork)})
	if err != nil {
		return fmt.Errorf("cannot list networks: %w", r.plain(err))
	}
	var all []error
	for _, n := range networks {
		if keep[n.Labels[labelStack]] {
			continue
		}
		if err := r.removeNetwork(ctx, n); err != nil {
			all = append(all, fmt.Errorf("cannot remove network %q: %w", n.Name, r.plain(err)))
		}
	}
	if volumes {
		all = append(all, r.pruneVolumes(ctx, keep))
	}
	return errors.Join(all...)
}

// removeNetwork removes a network unless it is in use, also by a container that is
// being created: Docker itself only considers started containers.
func (r *Runtime) removeNetwork(ctx context.Context, n network.Summary) error {
	key := n.Labels[labelNetwork]
	unlock, err := r.busy.Lock(ctx, "network "+key)
	if err != nil {
		return err
	}
	defer unlock()
	r.mu.Lock()
	wanted := r.using[n.Labels[labelStack]] > 0
	if !wanted {
		delete(r.networks, key)
	}
	r.mu.Unlock()
	if wanted {
		return nil
	}
	unlockSubnets, err := r.busy.Lock(ctx, subnetsLock)
	if err != nil {
		return err
	}
	defer unlockSubnets()
	if err := r.docker().NetworkRemove(ctx, n.ID); err != nil && !absent(err) && !inUse(err) {
		return err
	}
	return nil
}

// use protects the networks of some stacks from Prune while a container is being created,
// until done is called.
func (r *Runtime) use(stacks []string) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, stack := range stacks {
		r.using[stack]++
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, stack := range stacks {
			if r.using[stack]--; r.using[stack] == 0 {
				delete(r.using, stack)
			}
		}
	}
}

// inUse reports whether err is Docker's refusal to remove a network or volume that is in use.
func inUse(err error) bool {
	return cerrdefs.IsConflict(err) ||
		cerrdefs.IsPermissionDenied(err) && strings.Contains(err.Error(), "active endpoints")
}
