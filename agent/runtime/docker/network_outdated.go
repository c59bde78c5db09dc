package docker

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/docker/api/types/network"

	"orch/engine/api"
)

// The engine frees the name, subnet and VNI of a network as soon as the tasks of its stack have ended. A node removes
// its containers and then the network some time later, so a new network may find the old one in its way.

const bridgeOption = "com.docker.network.bridge.name"

// isInTheWay reports whether another network of this cluster has the subnet or the bridge that n needs. The engine
// gives those to one network at a time, so the other one is outdated.
func (r *Runtime) isInTheWay(other network.Summary, n *api.TaskNetwork) bool {
	if r.cfg.Plane != nil && n.Vni > 0 && other.Options[bridgeOption] == r.cfg.Plane.Bridge(n.Vni) {
		return true
	}
	wanted, err := netip.ParsePrefix(n.Subnet)
	return err == nil && slices.ContainsFunc(other.IPAM.Config, func(c network.IPAMConfig) bool {
		has, err := netip.ParsePrefix(c.Subnet)
		return err == nil && has.Overlaps(wanted)
	})
}

// removeOutdated removes a network that is in the way of a new one. If only tasks still use it, the error is a
// host fault: they are about to be removed.
func (r *Runtime) removeOutdated(ctx context.Context, old network.Summary) error {
	err := r.docker().NetworkRemove(ctx, old.ID)
	if err == nil || isNotFound(err) {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.networks, old.Labels[labelNetwork])
		return nil
	}
	if !isInUse(err) {
		return r.plain(err)
	}
	if guests := r.guestsOn(ctx, old.Name); guests != "" {
		return fmt.Errorf("network %s of an earlier release must be replaced, but is in use: "+
			"`docker network disconnect -f %s %s`", old.Name, old.Name, guests)
	}
	// task.IsHostFault recognizes this error by its text.
	return fmt.Errorf("network %s of an earlier release is still in use by its tasks", old.Name)
}
