package endpoints

import (
	"maps"
	"slices"
	"strings"

	"orch/agent/dataplane/nat"
	"orch/engine/api"
)

// maxTargets is how many tasks of a node are probed on each network. One may be stopping, or filter its own traffic.
const maxTargets = 3

// Probe describes how to test a network from one of this node's tasks.
type Probe struct {
	Network   *api.EndpointNetwork
	Task      string // id
	Namespace string // path of the task's network namespace
	// Name is that of a service on the network, and Virtual the address that it must resolve to. Both are empty if
	// the network has no service.
	Name, Virtual string
	// Address is the task's own, which it may get instead of Virtual if the service is its own.
	Address string
	// Targets are the addresses of ready tasks on other nodes, by the node's id. Nodes that the network can't reach
	// because of a NAT are left out.
	Targets map[string][]string
}

// Probes returns a probe for each network on which a task of this node runs, in order.
func (p *Controller) Probes() []Probe {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.probes(p.Node, p.local)
}

func (t *table) probes(node string, local map[string]Local) []Probe {
	probes := t.chooseProbers(local)
	t.addProbeNames(probes)
	t.addProbeTargets(probes, node, local)
	var all []Probe
	for _, network := range slices.Sorted(maps.Keys(probes)) {
		all = append(all, *probes[network])
	}
	return all
}

// chooseProbers returns a probe from one local task for each network, by network. It prefers a ready task.
func (t *table) chooseProbers(local map[string]Local) map[string]*Probe {
	probes := map[string]*Probe{}
	for _, id := range slices.Sorted(maps.Keys(local)) {
		for network := range t.endpoints[id].GetAddresses() {
			old := probes[network]
			isBetter := old == nil || (local[id].Ready && !local[old.Task].Ready)
			if n := t.networks[network]; n != nil && local[id].Namespace != "" && isBetter {
				probes[network] = &Probe{
					Network: n, Task: id, Namespace: local[id].Namespace, Targets: map[string][]string{},
					Address: t.endpoints[id].Addresses[network],
				}
			}
		}
	}
	return probes
}

// addProbeNames gives each probe the name of the first service on its network.
func (t *table) addProbeNames(probes map[string]*Probe) {
	for _, id := range slices.Sorted(maps.Keys(t.services)) {
		stack, name, _ := strings.Cut(id, "/")
		for network, address := range t.services[id].Addresses {
			if p := probes[network]; p != nil && p.Name == "" {
				p.Name, p.Virtual = name+"."+stack, address
			}
		}
	}
}

// addProbeTargets gives each probe the addresses of some ready tasks on each other node.
func (t *table) addProbeTargets(probes map[string]*Probe, node string, local map[string]Local) {
	for _, id := range slices.Sorted(maps.Keys(t.endpoints)) {
		e := t.endpoints[id]
		if e.NodeId == node || t.nodes[e.NodeId] == nil || !t.isReady(e, node, local) {
			continue
		}
		for network, address := range e.Addresses {
			p := probes[network]
			if p == nil {
				continue
			}
			if !p.Network.Encrypted && nat.IsBetween(t.nodes[node], t.nodes[e.NodeId]) {
				continue // only the mesh crosses a NAT
			}
			if len(p.Targets[e.NodeId]) < maxTargets {
				p.Targets[e.NodeId] = append(p.Targets[e.NodeId], address)
			}
		}
	}
}

// vxlanOverhead is how many bytes VXLAN over IPv4 adds to a packet.
const vxlanOverhead = 50

// MeshPacket returns the size in bytes of the largest packet that this node sends to another through a mesh with this
// MTU. Across a NAT, the relay's connections use all of it; otherwise only the frames of shared networks pass.
func (p *Controller) MeshPacket(peer string, mtu int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.table
	largest := 0
	there := t.networksOn(peer)
	for _, id := range t.networksOn(p.Node) {
		if n := t.networks[id]; n.Encrypted && slices.Contains(there, id) {
			largest = max(largest, int(n.Mtu)+vxlanOverhead)
		}
	}
	if largest == 0 || nat.IsBetween(t.nodes[p.Node], t.nodes[peer]) {
		return mtu
	}
	return min(largest, mtu)
}
