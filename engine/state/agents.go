package state

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// During an upgrade, agents may be older than the engines, and would silently ignore the fields that they don't know.
// The functions here tell which command set an agent knows, and which set a task or a route requires (since.go).

// oldestAgent is the command set of the oldest agents that were released.
const oldestAgent = 3

// AgentSet returns the newest command set that a node's agent knows.
func AgentSet(n *api.Node) uint32 {
	if set := n.GetFacts().GetCommandSet(); set > 0 {
		return set
	}
	return agentSetByFlags(n)
}

// TaskNeed returns what an agent has to know to run a task as it was declared, with the volumes and networks of its
// stack.
func TaskNeed(task *api.TaskSpec, ports []*api.PortSpec, stack *api.StackSpec) Need {
	// Build the parts of the message that the agent would get, and look for the newest field that is set in it.
	as := &api.Assignment{Spec: task, Ports: ports}
	for _, m := range task.GetMounts() {
		if m.Type != api.MountVolume {
			continue
		}
		if v := spec.DeclaredVolume(stack, m.Source); v != nil {
			as.Volumes = append(as.Volumes, v)
		}
	}
	for _, n := range stack.GetNetworks() {
		if slices.Contains(task.GetNetworks(), n.Name) {
			as.Networks = append(as.Networks, &api.TaskNetwork{Spec: n})
		}
	}
	need := taskFields().need(as.ProtoReflect(), oldestAgent)
	need.Feature = strings.TrimPrefix(need.Feature, "spec.")
	return need
}

// TrafficNeed returns what an agent has to know to forward traffic to a service as its row in the endpoint table says.
func TrafficNeed(s *api.EndpointService) Need {
	return serviceFields().need(s.ProtoReflect(), oldestAgent)
}

// RouteNeed returns what an agent has to know to serve these routes.
func RouteNeed(routes ...*api.RouteSpec) Need {
	return TrafficNeed(&api.EndpointService{Routes: routes})
}

// NodesBefore returns the nodes whose agents don't know a command set, the oldest agents first.
func (v View) NodesBefore(set uint32) (all []*api.Node) {
	for older := range set { // the index has one key for each set
		all = append(all, find[*api.Node](v, nodesByAgentSet, itoa(uint64(older)))...)
	}
	return all
}
