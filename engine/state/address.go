package state

import (
	"maps"
	"net/netip"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// address allocates the next free address of a network, or returns "" if none is left.
func (w *writer) address(id string) string {
	n := w.Network(id)
	if n == nil {
		return ""
	}
	place := w.freePlace(n)
	if place == 0 {
		return ""
	}
	w.put(networkTable, &api.Network{
		Id: n.Id, Stack: n.Stack, Spec: n.Spec, Vni: n.Vni,
		Subnet: n.Subnet, Last: place, CreatedAt: n.CreatedAt, Mtu: n.Mtu,
	})
	return at(netip.MustParsePrefix(n.Subnet), int(place)).String()
}

// freePlace returns the offset in its subnet of a network's next free address, or 0 if none is
// left.
func (v View) freePlace(n *api.Network) uint32 {
	p := netip.MustParsePrefix(n.Subnet)
	size := 1 << (32 - p.Bits())
	place := int(n.Last)
	for range size {
		if place++; place >= size-1 {
			place = 0
		}
		// 0 is the network itself, 1 the gateway that every host has.
		if place >= 2 && !v.addressTaken(n.Id, at(p, place).String()) {
			return uint32(place)
		}
	}
	return 0
}

// addressTaken reports whether a live task or a service has an address of a network.
func (v View) addressTaken(network, address string) bool {
	key := addressKey(network, address)
	return exists(v.db.IDs(tasksByAddress, key)) || exists(v.db.IDs(servicesByAddress, key))
}

func addressKey(network, address string) string { return network + " " + address }

// attach allocates a task's addresses in the networks of its version, all or none; a task that has
// addresses keeps them. It returns the reason if a network is full, see Crowded.
func (w *writer) attach(t *api.Task) *api.Phrase {
	if len(t.Addresses) > 0 {
		return nil
	}
	// An entry may create thousands of tasks, and a full network is only known after a scan of all addresses.
	version := VersionID(t.ServiceId, t.Version)
	if w.full[version] == nil {
		full := w.Crowded(t.ServiceId, t.Version)
		if w.full == nil {
			w.full = map[string]*api.Phrase{}
		}
		w.full[version] = full
	}
	if full := w.full[version]; full != nil {
		return full
	}
	for _, id := range w.AttachedTo(t.ServiceId, t.Version) {
		if t.Addresses == nil {
			t.Addresses = map[string]string{}
		}
		stack, _ := spec.SplitServiceID(t.ServiceId)
		t.Addresses[localName(stack, w.Network(id))] = w.address(id)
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

// Crowded returns which network of a version has no address left for another task, or nil if all have one.
func (v View) Crowded(service, version string) *api.Phrase {
	for _, id := range v.AttachedTo(service, version) {
		if n := v.Network(id); v.freePlace(n) == 0 {
			return phrase.NetworkFull(n.Spec.Name, n.Subnet)
		}
	}
	return nil
}

// putServiceRow writes a service's row, and allocates a virtual address in each network of its
// versions.
func (w *writer) putServiceRow(svc *api.Service) {
	if svc.Spec.GetMode() != api.ModeJob {
		for _, v := range w.versionsOf(svc.Id) {
			names := v.Task.GetNetworks()
			if v.Task.GetRuntime() == api.RuntimeProcess { // all networks of the stack can reach it
				for _, n := range w.NetworksOf(svc.Stack) {
					names = append(slices.Clip(names), n.Spec.Name)
				}
			}
			for _, name := range names {
				if svc.Addresses[name] != "" {
					continue
				}
				if a := w.address(NetworkID(svc.Stack, name)); a != "" {
					all := maps.Clone(svc.Addresses)
					if all == nil {
						all = map[string]string{}
					}
					all[name] = a
					svc.Addresses = all
				}
			}
		}
		svc.Roles = w.serviceRoles(svc)
	}
	w.put(serviceTable, svc)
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
