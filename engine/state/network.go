package state

import (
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
		if err := w.checkNetwork(r.Stack, n); err != nil {
			return err
		}
		if spec.IsDockerNetwork(n) && w.set >= SwitchesToExternal {
			w.switchToExternal(r.Stack, n.Name)
		}
		isOwn := !spec.IsInOtherStack(n.Name) && !n.External
		if !isOwn || w.Network(NetworkID(r.Stack, n.Name)) != nil {
			continue
		}
		if err := w.createNetwork(r, n, mtu(), routes()); err != nil {
			return err
		}
	}
	w.updateSharing(r.Stack, r.Spec.Networks) // Shared and ComposeName may change in an existing network
	return nil
}

// SwitchesToExternal is the command set since which switchToExternal applies.
const SwitchesToExternal = 14

// switchToExternal deletes a stack's own network of a name that now means Docker's. Tasks join the own network as long
// as it has a row. Versions only have the name, so all tasks have to switch at once, which takes a stopped stack.
func (w *writer) switchToExternal(stack, name string) {
	own := w.Network(NetworkID(stack, name))
	if own != nil && w.CanSwitchToExternal(stack, name) {
		w.delete(networkTable, own)
		w.dropVirtualAddresses(own)
	}
}

// CanSwitchToExternal reports whether a stack is stopped, and the last task on its own network of a name has ended.
func (v View) CanSwitchToExternal(stack, name string) bool {
	isAttached := func(t *api.Task) bool { return Live(t) && t.Addresses[name] != "" }
	return v.Stack(stack).GetStopped() && !slices.ContainsFunc(list[*api.Task](v, taskTable, stack+"/"), isAttached)
}

// checkNetwork refuses a network that a stack can't join, or that exists with other settings.
func (v View) checkNetwork(stack string, declared *api.NetworkSpec) error {
	if spec.IsInOtherStack(declared.Name) {
		if why := v.JoinProblem(declared); why != "" {
			return refuse(NotFound, "network %q can't be joined: %s", declared.Name, why)
		}
		return nil
	}
	old := v.Network(NetworkID(stack, declared.Name))
	if old == nil || declared.External || meetsSpec(old.Spec, declared) {
		return nil
	}
	return refuse(InUse, "network %q can't be changed while it is there (subnet %q, encrypted %t, internal %t): "+
		"give the changed one another name", declared.Name, old.Spec.Subnet, old.Spec.Encrypted, old.Spec.Internal)
}

// meetsSpec reports whether an existing network meets the spec, so that it needn't be created again.
func meetsSpec(existing, declared *api.NetworkSpec) bool {
	if declared.Subnet != "" && declared.Subnet != existing.Subnet {
		return false
	}
	return existing.Encrypted == declared.Encrypted && existing.Internal == declared.Internal
}

// renewsVirtualAddresses is the command set since which services get new addresses in a network that is created again.
const renewsVirtualAddresses = 14

// createNetwork stores a new network, with a VNI and a subnet.
func (w *writer) createNetwork(r *api.Release, declared *api.NetworkSpec, mtu int32, hostRoutes []takenSubnet) error {
	others := w.Networks()
	taken := append(subnetsOf(others), hostRoutes...)
	n := &api.Network{Id: NetworkID(r.Stack, declared.Name), Stack: r.Stack, Spec: declared, CreatedAt: w.now, Mtu: mtu}
	n.Vni = w.freeVNI(n.Id, others)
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
	if w.set >= renewsVirtualAddresses {
		w.dropVirtualAddresses(n) // they are from an earlier network of this name, which may have had another subnet
	}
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
