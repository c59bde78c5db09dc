package endpoints

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// ServedPorts returns the routed and published TCP ports of the ready tasks on this node, as the targets that the proxy
// would connect to, by task.
func (p *Controller) ServedPorts() map[string][]*api.Target {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string][]*api.Target{}
	for _, e := range p.table.byNode[p.Node] {
		s := p.table.services[e.ServiceId]
		for _, port := range api.ServedPorts(s.GetPorts(), s.GetRoutes()) {
			t := p.table.target(e, &api.PortSpec{Target: port}, p.Node, p.local)
			if t != nil && p.local[e.TaskId].Ready {
				all[e.TaskId] = append(all[e.TaskId], t)
			}
		}
	}
	return all
}

// StackCreatedAt returns when the stack of a service was created, or nil if the table doesn't say.
func (p *Controller) StackCreatedAt(service string) *timestamppb.Timestamp {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.services[service].GetStackCreatedAt()
}
