package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Whether the slots of a group can run on one node.

// FitsOneNode reports whether one node may run a number of slots of a service.
func FitsOneNode(svc *api.ServiceSpec, slots int) bool {
	if slots < 2 || svc.Mode == api.ModeJob { // the tasks of a job can run one after another
		return true
	}
	if len(svc.Task.GetHostPorts()) > 0 {
		return false
	}
	maxPerNode := int(svc.GetPlacement().GetMaxPerNode())
	return maxPerNode == 0 || slots <= maxPerNode
}

// neverFits reports whether the slots of a group couldn't share a node in any cluster.
func (g *Group) neverFits() bool {
	services, slots := g.Services()
	for i, a := range services {
		contradicts := func(b *api.ServiceSpec) bool { return spec.Contradict(a, b) }
		if !FitsOneNode(a, slots[i]) || slices.ContainsFunc(services[:i], contradicts) {
			return true
		}
	}
	return false
}

// lacksCommonNode reports whether the services of a group have suitable nodes, but none in common.
func (g *Group) lacksCommonNode(v state.View, stack string) bool {
	services, _ := g.Services()
	constrained := slices.DeleteFunc(services, func(svc *api.ServiceSpec) bool {
		return len(svc.Placement.GetConstraints()) == 0
	})
	if len(constrained) < 2 {
		return false
	}
	servicesWithNodes := 0
	suited := map[string]int{} // by the id of a node, how many of those services it suits
	for _, svc := range constrained {
		nodes := g.nodesOf(v, stack, svc)
		if len(nodes) == 0 {
			continue // it waits for a new node, which may suit the others too
		}
		servicesWithNodes++
		for id := range nodes {
			suited[id]++
		}
	}
	for _, count := range suited {
		if count == servicesWithNodes {
			return false
		}
	}
	return servicesWithNodes > 0
}

// nodesOf returns the ids of the nodes that suit a service, or on which it has used the group's data. The
// latter count so that a changed label or a removed node splits no group.
func (g *Group) nodesOf(v state.View, stack string, svc *api.ServiceSpec) map[string]bool {
	nodes := map[string]bool{}
	for _, n := range v.Nodes() {
		if spec.Fits(svc, n) {
			nodes[n.Id] = true
		}
	}
	for _, name := range g.Shared {
		for _, row := range v.Copies(api.VolumeID(stack, name)) {
			for _, slot := range row.Slots {
				if service, _ := splitSlot(slot); service == svc.Name && !row.InTrash() {
					nodes[row.NodeId] = true
				}
			}
		}
	}
	return nodes
}
