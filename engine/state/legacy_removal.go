// Legacy: log entries up to 0.2.0, in which other ports get a service removed first.

package state

import (
	"slices"

	"orch/engine/api"
)

const (
	// sharesPorts is the command set since which a removed service and its replacement may publish the same port.
	sharesPorts = 5
	// comparesTransports is the command set since which takesPort decides.
	comparesTransports = 14
)

// takesPortNumber is takesPort before comparesTransports. It goes by numbers, so 53/tcp conflicts with 53/udp. It lets
// a host port share its number with a published port of old.
func (w *writer) takesPortNumber(old *api.ServiceSpec, next *api.StackSpec) bool {
	exclusive := map[uint32]bool{}
	for _, p := range old.Ports {
		canShare := w.set >= sharesPorts && canShareNumber(p, next)
		exclusive[p.Publish] = p.Publish > 0 && !canShare
	}
	for _, p := range old.Task.GetHostPorts() {
		exclusive[p.Port] = true
	}
	publishes := func(p *api.PortSpec) bool { return p.Publish > 0 && exclusive[p.Publish] }
	binds := func(p *api.HostPort) bool { return exclusive[p.Port] }
	return slices.ContainsFunc(next.Services, func(s *api.ServiceSpec) bool {
		return slices.ContainsFunc(s.Ports, publishes) || slices.ContainsFunc(s.Task.GetHostPorts(), binds)
	})
}

// canShareNumber reports whether old can share a listener with each port of a stack that has its number.
func canShareNumber(old *api.PortSpec, next *api.StackSpec) bool {
	for _, s := range next.Services {
		for _, p := range s.Ports {
			if p.Publish == old.Publish && !canShareListener(old, p) {
				return false
			}
		}
	}
	return old.Mode != api.PortHost
}
