package state

import (
	"net/netip"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
)

// Networks returns the networks of all stacks.
func (v View) Networks() []*api.Network {
	return list[*api.Network](v, networkTable, "")
}

// Network returns a network by its id, see NetworkID, or nil.
func (v View) Network(id string) *api.Network { return get[*api.Network](v, networkTable, id) }

// NetworksOf returns the networks of a stack.
func (v View) NetworksOf(stack string) []*api.Network {
	return list[*api.Network](v, networkTable, NetworkID(stack, ""))
}

// NetworkID returns the id of a network: "tick/default". A network of another stack is referred to by
// its id, which is returned as it is.
func NetworkID(stack, name string) string { return spec.ServiceID(stack, name) }

// putNetworks creates the networks that a release declares and that don't exist yet. It refuses a release that changes
// an existing network, or takes one away from other stacks.
func (w *writer) putNetworks(r *api.Release) error {
	if used := w.StillUsed(r.Stack, r.Spec.Networks); used != "" {
		return refuse(InUse, "%s: %s", used, LeaveFirst)
	}
	// Both read all nodes, so they run at most once, and only if a network is new.
	mtu := sync.OnceValue(w.mtu)
	routes := sync.OnceValue(func() []takenSubnet { return w.hostRoutes(w.set) })
	for _, n := range r.Spec.Networks {
		if spec.IsInOtherStack(n.Name) { // it belongs to another stack
			if why := w.JoinProblem(n); why != "" {
				return refuse(NotFound, "network %q can't be joined: %s", n.Name, why)
			}
			continue
		}
		if n.External { // the user creates it on the nodes, so it has no row
			continue
		}
		if old := w.Network(NetworkID(r.Stack, n.Name)); old != nil {
			if !meetsSpec(old.Spec, n) {
				return refuse(InUse, "network %q can't be changed while it is there (subnet %q, encrypted %t, "+
					"internal %t): give the changed one another name",
					n.Name, old.Spec.Subnet, old.Spec.Encrypted, old.Spec.Internal)
			}
			continue
		}
		if err := w.createNetwork(r, n, mtu(), routes()); err != nil {
			return err
		}
	}
	w.updateSharing(r.Stack, r.Spec.Networks) // Shared and ComposeName may change in an existing network
	return nil
}

// createNetwork stores a new network, with a VNI and a subnet. routes are those of the hosts.
func (w *writer) createNetwork(r *api.Release, declared *api.NetworkSpec, mtu int32, routes []takenSubnet) error {
	n := &api.Network{Id: NetworkID(r.Stack, declared.Name), Stack: r.Stack, Spec: declared, CreatedAt: w.now, Mtu: mtu}
	others := w.Networks()
	n.Vni = w.freeVNI(n.Id, others)

	var taken []takenSubnet
	for _, other := range others {
		taken = append(taken, takenSubnet{prefix: netip.MustParsePrefix(other.Subnet), network: other.Id})
	}
	taken = append(taken, routes...)
	var err error
	if declared.Subnet != "" {
		n.Subnet, err = declaredSubnet(declared, taken)
	} else {
		n.Subnet, err = w.subnetForServices(n, r.Spec.Services, taken)
	}
	if err != nil {
		return err
	}
	w.put(networkTable, n)
	return nil
}

// Encapsulation takes up to 80 bytes of a packet for WireGuard (over IPv6), and 50 for VXLAN.
const (
	encapsulation = 80 + 50
	ethernetMTU   = 1500
	minMTU        = 576
)

// mtu returns the MTU of a new network: the smallest of all nodes' links, less the encapsulation.
func (w *writer) mtu() int32 {
	least := int32(ethernetMTU)
	for _, n := range w.Nodes() {
		if m := n.GetFacts().GetPlane().GetMtu(); m > 0 {
			least = min(least, m)
		}
	}
	return max(least-encapsulation, minMTU)
}

// meetsSpec reports whether an existing network meets the spec, so that it needn't be created again.
func meetsSpec(existing, declared *api.NetworkSpec) bool {
	if declared.Subnet != "" && declared.Subnet != existing.Subnet {
		return false
	}
	return existing.Encrypted == declared.Encrypted && existing.Internal == declared.Internal
}

// countsGlobalTasks is the command set since which a new subnet has room for the tasks of global services.
const countsGlobalTasks = 14

// subnetForServices chooses a subnet of the pool with room for the services that join a new network.
func (w *writer) subnetForServices(n *api.Network, services []*api.ServiceSpec, taken []takenSubnet) (string, error) {
	const perSlot = 2 // an update has old and new tasks side by side
	nodes, _ := w.Size()
	required := 0
	forGlobalTasks := 0
	for _, s := range services {
		if !slices.Contains(s.Task.GetNetworks(), n.Spec.Name) {
			continue
		}
		virtual := 1 + len(s.Task.Roles) // one for the service, and one for each role
		required += virtual + perSlot*int(spec.MaxReplicas(s))
		if s.Mode == api.ModeGlobal {
			forGlobalTasks += perSlot * nodes
		}
	}
	// Constraints may keep a global service off most nodes, so a lack of room for all of them refuses no release.
	if w.set >= countsGlobalTasks && forGlobalTasks > 0 {
		if subnet, err := w.subnetFromPool(n, required+forGlobalTasks, taken); err == nil {
			return subnet, nil
		}
	}
	return w.subnetFromPool(n, required, taken)
}

// pruneNetworks deletes the networks that neither the release, nor a queued one, nor a version that may run, nor
// another stack refers to. It only runs when a release begins, so a network that the outgoing tasks still use stays
// until a later release.
func (w *writer) pruneNetworks(r *api.Release) {
	used := map[string]bool{}
	for _, n := range r.Spec.Networks {
		// A network that has become external no longer needs its row. But the loops below go by the name alone, so the
		// row only goes if r has ended at once and no version lists that name.
		used[n.Name] = !n.External
	}
	for _, other := range w.Releases(r.Stack) { // includes r, unless that has ended at once
		if other.Outcome != "" {
			continue
		}
		for _, n := range other.Spec.Networks {
			used[n.Name] = true
		}
	}
	for _, s := range w.ServicesOf(r.Stack) {
		for _, v := range w.versionsOf(s.Id) {
			for _, name := range v.Task.GetNetworks() {
				used[name] = true
			}
		}
	}
	for _, n := range w.NetworksOf(r.Stack) {
		if !used[n.Spec.Name] && len(w.UsersElsewhere(n)) == 0 {
			w.delete(networkTable, n)
		}
	}
}
