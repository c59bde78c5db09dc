package endpoints

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"orch/agent/dataplane/nat"
	"orch/engine/api"
)

// overlay returns how a node reaches the tasks on others. It includes every network: the
// bridges on the node show which of them its tasks need.
func (t *table) overlay(node string) *api.Overlay {
	self := t.nodes[node]
	o := &api.Overlay{MeshAddress: self.GetMeshAddress(), MeshKey: self.GetMeshKey(), HostAddress: self.GetAddress()}
	for _, id := range slices.Sorted(maps.Keys(t.networks)) {
		n := t.networks[id]
		o.Networks = append(o.Networks, &api.OverlayNetwork{Id: id, Vni: n.Vni, Encrypted: n.Encrypted, Mtu: n.Mtu})
	}
	meshed := t.addNeighbours(o, node)
	for _, id := range t.peersOf(node).acrossNAT {
		meshed[id] = true // even without a common network, because their relays need the mesh
	}
	for _, id := range slices.Sorted(maps.Keys(meshed)) {
		n := t.nodes[id]
		if !nat.CanJoinMesh(n) {
			continue
		}
		if endpoint, ok := t.nodes.Endpoint(self, n); ok {
			o.Peers = append(o.Peers, &api.MeshPeer{Key: n.MeshKey, Endpoint: endpoint, Address: n.MeshAddress})
		}
	}
	return o
}

// addNeighbours adds the tasks of other nodes to the overlay's networks. It returns the ids of the nodes with which
// this one shares an encrypted network.
func (t *table) addNeighbours(o *api.Overlay, node string) (meshed map[string]bool) {
	byID := map[string]*api.OverlayNetwork{}
	for _, n := range o.Networks {
		byID[n.Id] = n
	}
	here := map[string]bool{} // networks with tasks here
	meshed = map[string]bool{}
	for _, n := range t.networksOn(node) {
		here[n] = true
	}
	for _, e := range t.endpoints {
		there := t.nodes[e.NodeId]
		if e.NodeId == node || there == nil {
			continue
		}
		for id, address := range e.Addresses {
			n := byID[id]
			if n == nil {
				continue
			}
			host := there.Address
			if n.Encrypted {
				host = there.MeshAddress
				if here[id] {
					meshed[e.NodeId] = true
				}
			}
			if host != "" {
				n.Neighbours = append(n.Neighbours, &api.Neighbour{Address: address, Host: host})
			}
		}
	}
	for _, n := range o.Networks {
		slices.SortFunc(n.Neighbours, func(a, b *api.Neighbour) int { return compareAddresses(a.Address, b.Address) })
	}
	return meshed
}

func compareAddresses(a, b string) int {
	x, _ := netip.ParseAddr(a)
	y, _ := netip.ParseAddr(b)
	return cmp.Or(x.Compare(y), cmp.Compare(a, b))
}

// separated returns the networks with tasks on two nodes that can't be connected: they aren't
// encrypted, and there is a NAT between.
func (t *table) separated(self, other *api.EndpointNode) (all []string) {
	if !nat.IsBetween(self, other) {
		return nil
	}
	there := t.networksOn(other.GetId())
	for _, id := range t.networksOn(self.GetId()) {
		if !t.networks[id].GetEncrypted() && slices.Contains(there, id) {
			all = append(all, id)
		}
	}
	return all
}
