package endpoints

import (
	"slices"

	"orch/engine/api"
)

// Presence tells which tasks the connections through virtual addresses can rely on. It is never changed.
type Presence struct {
	Namespaces []*api.Namespace // of this node's tasks
	// Tasks has the addresses of all tasks in the table, except for unreachable ones. The values are the virtual
	// addresses of their services.
	Tasks map[string]string
}

// Presence returns that of the newest table. Without a table, it has no namespaces.
func (p *Controller) Presence() Presence {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.table
	all := Presence{t.namespaces(p.Node, p.local, p.ports()), map[string]string{}}
	for _, e := range t.endpoints {
		if e.Starting && e.NodeId != p.Node && t.nodes[e.NodeId].GetSuspect() {
			continue // the engine has taken it out of rotation, and doesn't hear from its node
		}
		for network, address := range e.Addresses {
			all.Tasks[address] = t.services[e.ServiceId].GetAddresses()[network]
		}
	}
	return all
}

// PresenceChanged returns a channel that has a value when the result of Presence may have changed.
func (p *Controller) PresenceChanged() <-chan struct{} { return p.presenceChanged.C() }

// Has reports whether the task with an address is present.
func (p Presence) Has(address string) bool {
	_, has := p.Tasks[address]
	return has
}

// Affected returns the namespaces that may have connections to absent tasks, given that those of an earlier Presence
// had none, apart from the tasks in unsettled. These are the namespaces that are new or unsettled, and those with the
// virtual address of a service that has lost a task since.
func (p Presence) Affected(before Presence, unsettled map[string]bool) (affected []*api.Namespace) {
	shrunk := map[string]bool{}
	settled := map[string]bool{}
	for address, virtual := range before.Tasks {
		if !p.Has(address) {
			shrunk[virtual] = true
		}
	}
	for _, n := range before.Namespaces {
		settled[n.Task] = !unsettled[n.Task]
	}
	for _, n := range p.Namespaces {
		if !settled[n.Task] || slices.ContainsFunc(n.Virtuals, func(v *api.Virtual) bool { return shrunk[v.Address] }) {
			affected = append(affected, n)
		}
	}
	return affected
}
