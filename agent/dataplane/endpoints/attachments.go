package endpoints

import (
	"cmp"
	"slices"

	"orch/engine/api"
)

// Attachment is the connection of one of this node's tasks to one network.
type Attachment struct {
	Network       *api.EndpointNetwork
	Task, Service string // ids
	Namespace     string // path of the task's network namespace
	Address       string
}

// Attachments returns the attachments of all running tasks on this node, sorted by network and task.
func (p *Controller) Attachments() (all []Attachment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, local := range p.local {
		e := p.table.endpoints[id]
		for network, address := range e.GetAddresses() {
			if n := p.table.networks[network]; n != nil && local.Namespace != "" {
				all = append(all, Attachment{
					Network: n, Task: id, Service: e.ServiceId, Namespace: local.Namespace, Address: address,
				})
			}
		}
	}
	slices.SortFunc(all, func(a, b Attachment) int {
		return cmp.Or(cmp.Compare(a.Network.Id, b.Network.Id), cmp.Compare(a.Task, b.Task))
	})
	return all
}
