package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/network"
)

// Prune removes the networks of all stacks that keep doesn't contain, and with volumes also their volumes with
// on_remove = "delete". Those still in use are left for a later call.
func (r *Runtime) Prune(ctx context.Context, keep map[string]bool, volumes bool) error {
	networks, err := r.docker().NetworkList(ctx, network.ListOptions{Filters: r.clusterFilter(labelNetwork)})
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
	wanted := r.networkReservations[n.Labels[labelStack]] > 0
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
	if err := r.docker().NetworkRemove(ctx, n.ID); err != nil && !isNotFound(err) && !isInUse(err) {
		return err
	}
	return nil
}

// reserveNetworks protects the networks of some stacks from Prune while a container is being created,
// until done is called.
func (r *Runtime) reserveNetworks(stacks []string) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, stack := range stacks {
		r.networkReservations[stack]++
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, stack := range stacks {
			r.networkReservations[stack]--
			if r.networkReservations[stack] == 0 {
				delete(r.networkReservations, stack)
			}
		}
	}
}

// isInUse reports whether err is Docker's refusal to remove a network or volume that is in use.
func isInUse(err error) bool {
	if cerrdefs.IsConflict(err) {
		return true
	}
	return cerrdefs.IsPermissionDenied(err) && strings.Contains(err.Error(), "active endpoints")
}
