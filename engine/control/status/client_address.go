package status

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// clientAddressSet is the command set since which agents know PortSpec.keep_client_address.
const clientAddressSet = 12

// hiddenClientsWarning returns a warning if tasks can't see the addresses of their clients although a port should keep
// them, or "".
func (s *summary) hiddenClientsWarning() string {
	if !slices.ContainsFunc(s.Ports, (*api.PortSpec).GetKeepClientAddress) { // s.Ports has the published ones
		return ""
	}
	for _, t := range s.view.TasksOf(s.svc.Id) {
		n := s.node(t.NodeId)
		if n == nil || !state.Live(t) {
			continue
		}
		// The plane is the node's part of the cluster's network.
		why := n.Facts.GetPlane().GetError()
		if why == "" && state.AgentSet(n) < clientAddressSet {
			why = "orch is too old there: run `orch upgrade`"
		}
		if why != "" {
			return fmt.Sprintf("on %s, all clients of its published ports appear to come from the gateway of its own "+
				"subnet, because %s", n.Name, why)
		}
	}
	return ""
}
