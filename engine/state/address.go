package state

import (
	"maps"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Each task has an address in each of its networks, and each service has a virtual one that leads to its tasks. There
// is no list of free addresses: an address is taken while a stored row has it (addressesOf), so nothing has to free it.

// firstUsable is the offset of a subnet's first address for tasks. 0 is the network itself, and 1 is the gateway that
// every host has.
const firstUsable = 2

// allocateAddress allocates the next free address of a network, or returns "" if none is left. It also returns "" for
// an external network, which has no row. The address only counts as taken once the caller has stored it in a row.
func (w *writer) allocateAddress(id string) string {
	n := w.Network(id)
	if n == nil {
		return ""
	}
	offset := w.freeOffset(n)
	if offset == 0 {
		return ""
	}
	// Only Last changes. The row is copied by field, so that each address doesn't cost a copy of the spec. A new field
	// of Network has to be added here.
	w.put(networkTable, &api.Network{
		Id: n.Id, Stack: n.Stack, Spec: n.Spec, Vni: n.Vni,
		Subnet: n.Subnet, Last: offset, CreatedAt: n.CreatedAt, Mtu: n.Mtu,
	})
	return nthAddress(netip.MustParsePrefix(n.Subnet), int(offset)).String()
}

// freeOffset returns the offset in its subnet of a network's next free address, or 0 if none is left. The search starts
// after the address that was allocated last, so that addresses are reused as late as possible.
func (v View) freeOffset(n *api.Network) uint32 {
	subnet := netip.MustParsePrefix(n.Subnet)
	size := 1 << (32 - subnet.Bits())
	broadcast := size - 1
	offset := int(n.Last)
	for range size {
		offset++
		if offset >= broadcast {
			offset = 0
		}
		if offset >= firstUsable && !v.isAddressTaken(n.Id, nthAddress(subnet, offset).String()) {
			return uint32(offset)
		}
	}
	return 0
}

// FreeAddresses returns how many more tasks a network has addresses for, but at most limit. An external one has enough.
func (v View) FreeAddresses(network string, limit int) int {
	n := v.Network(network)
	if n == nil {
		return limit
	}
	subnet := netip.MustParsePrefix(n.Subnet)
	broadcast := 1<<(32-subnet.Bits()) - 1
	free := 0
	for offset := firstUsable; offset < broadcast && free < limit; offset++ {
		if !v.isAddressTaken(n.Id, nthAddress(subnet, offset).String()) {
			free++
		}
	}
	return free
}

// isAddressTaken reports whether a live task or a service has an address of a network.
func (v View) isAddressTaken(network, address string) bool {
	key := addressKey(network, address)
	return exists(v.db.IDs(tasksByAddress, key)) || exists(v.db.IDs(servicesByAddress, key))
}

func addressKey(network, address string) string { return network + " " + address }

// allocateTaskAddresses allocates a task's addresses in the networks of its version, all or none; a task that has
// addresses keeps them. It returns the reason if a network is full, see WhyNoAddress.
func (w *writer) allocateTaskAddresses(t *api.Task) *api.Phrase {
	if len(t.Addresses) > 0 {
		return nil
	}
	// It takes a scan of all addresses to find that a network is full, and an entry may create thousands of tasks. So
	// that result is remembered for the rest of the entry.
	version := VersionID(t.ServiceId, t.Version)
	if full := w.fullNetworks[version]; full != nil {
		return full
	}
	if full := w.WhyNoAddress(t.ServiceId, t.Version); full != nil {
		if w.fullNetworks == nil {
			w.fullNetworks = map[string]*api.Phrase{}
		}
		w.fullNetworks[version] = full
		return full
	}
	for _, id := range w.AttachedTo(t.ServiceId, t.Version) {
		if t.Addresses == nil {
			t.Addresses = map[string]string{}
		}
		stack, _ := spec.SplitServiceID(t.ServiceId)
		// The key is the network's name, or its id if it belongs to another stack.
		t.Addresses[localName(stack, w.Network(id))] = w.allocateAddress(id)
	}
	return nil
}

// AttachedTo returns the ids of the networks in which a version's tasks get addresses: all but
// external ones.
func (v View) AttachedTo(service, version string) (ids []string) {
	stack := v.Service(service).GetStack()
	for _, name := range v.Version(service, version).GetTask().GetNetworks() {
		if id := NetworkID(stack, name); v.Network(id) != nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// ExternalNetworks returns the names of the networks of a version that orch doesn't create: they
// must exist on the node.
func (v View) ExternalNetworks(service, version string) (names []string) {
	stack := v.Service(service).GetStack()
	for _, name := range v.Version(service, version).GetTask().GetNetworks() {
		if v.Network(NetworkID(stack, name)) == nil {
			names = append(names, name)
		}
	}
	return names
}

// WhyNoAddress returns which network of a version has no address left for another task, or nil if all have one.
func (v View) WhyNoAddress(service, version string) *api.Phrase {
	for _, id := range v.AttachedTo(service, version) {
		if n := v.Network(id); v.freeOffset(n) == 0 {
			return phrase.NetworkFull(n.Spec.Name, n.Subnet)
		}
	}
	return nil
}

// putServiceRow writes a service's row, and allocates a virtual address in each network of its versions. Earlier
// versions count because their tasks may still run, or return in a rollback. Jobs get no virtual addresses.
func (w *writer) putServiceRow(svc *api.Service) {
	if svc.Spec.GetMode() != api.ModeJob {
		for _, version := range w.versionsOf(svc.Id) {
			for _, network := range w.networksReaching(svc.Stack, version.Task) {
				w.addVirtualAddress(svc, network)
			}
		}
		svc.Roles = w.serviceRoles(svc) // it avoids the addresses above, although they aren't stored yet
	}
	w.put(serviceTable, svc)
}

// networksReaching returns the names of the networks from which a task can be reached: its own, and for a process, all
// networks of its stack.
func (v View) networksReaching(stack string, task *api.TaskSpec) []string {
	if task.GetRuntime() != api.RuntimeProcess {
		return task.GetNetworks()
	}
	names := slices.Clone(task.Networks)
	for _, n := range v.NetworksOf(stack) {
		names = append(names, n.Spec.Name)
	}
	return names
}

// addVirtualAddress gives svc, a shallow copy of a service's row, an address in a network unless it has one.
func (w *writer) addVirtualAddress(svc *api.Service, network string) {
	if svc.Addresses[network] != "" {
		return
	}
	address := w.allocateAddress(NetworkID(svc.Stack, network))
	if address == "" {
		return // the network is external, or full; the next release of the stack tries again
	}
	addresses := map[string]string{} // the stored row shares the present map
	maps.Copy(addresses, svc.Addresses)
	addresses[network] = address
	svc.Addresses = addresses
}

// dropVirtualAddresses takes their addresses in a network from all services and their roles.
func (w *writer) dropVirtualAddresses(n *api.Network) {
	for _, old := range w.Services() {
		name := localName(old.Stack, n)
		hasAddress := func(role *api.ServiceRole) bool { return role.Addresses[name] != "" }
		if old.Addresses[name] == "" && !slices.ContainsFunc(old.Roles, hasAddress) {
			continue
		}
		svc := proto.CloneOf(old)
		delete(svc.Addresses, name)
		for _, role := range svc.Roles {
			delete(role.Addresses, name)
		}
		w.put(serviceTable, svc)
	}
}

// addressesOf returns the index keys of the addresses that a row holds. Tasks that have ended hold
// none.
func addressesOf(row any) (all []string) {
	switch r := row.(type) {
	case *api.Task:
		if !Live(r) {
			return nil
		}
		stack, _ := spec.SplitServiceID(r.ServiceId)
		for name, a := range r.Addresses {
			all = append(all, addressKey(NetworkID(stack, name), a))
		}
	case *api.Service:
		for name, a := range r.Addresses {
			all = append(all, addressKey(NetworkID(r.Stack, name), a))
		}
		for _, role := range r.Roles {
			for name, a := range role.Addresses {
				all = append(all, addressKey(NetworkID(r.Stack, name), a))
			}
		}
	}
	return all
}
