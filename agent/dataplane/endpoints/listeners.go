package endpoints

import (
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
