package endpoints

import (
	"fmt"
	"slices"

	"orch/engine/api"
)

// Listener is a port on which the proxy accepts clients from outside, for a published port or for routes.
type Listener struct {
	HostIP string // "": every address
	Port   uint32
	IsUDP  bool
}

// Listeners returns the current table's listeners. Ports that tasks bind themselves aren't among them.
func (p *Controller) Listeners() []Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listeners
}

func listenersOf(routes []*api.Route) (all []Listener) {
	for _, r := range routes {
		l := Listener{HostIP: r.HostIp, Port: r.Port, IsUDP: r.Protocol == api.ProtocolUDP}
		if !r.Inside && !slices.Contains(all, l) {
			all = append(all, l)
		}
	}
	return all
}

// PublicAddresses returns the published ports and routes that lead to a task in the current table, by service. They are
// only meant to be compared with each other. The caller must not modify the result.
func (p *Controller) PublicAddresses() map[string][]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addresses
}

func addressesOf(routes []*api.Route) map[string][]string {
	all := map[string][]string{}
	for _, r := range routes {
		if r.Inside || len(r.Targets) == 0 {
			continue
		}
		address := fmt.Sprintf("%s %s:%d %s%s", r.Protocol, r.HostIp, r.Port, r.Rule.GetHost(), r.Rule.GetPath())
		all[r.Service] = append(all[r.Service], address)
	}
	return all
}
