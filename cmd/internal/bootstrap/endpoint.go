package bootstrap

import (
	"slices"
	"strconv"

	"orch/engine/api"
)

// Protocols of endpoints, as the scripts know them.
const (
	tcp = "tcp"
	udp = "udp"
)

// endpoint is a port of a host that others have to reach when orch runs there.
type endpoint struct {
	host     *HostState
	protocol string
	port     int
	use      string // what fails without it; empty: the cluster itself
}

func (e endpoint) address() string { return joinHost(e.host.address(), e.port) }

// isEnginePort reports whether the cluster itself needs the endpoint. Without another one, only a feature fails.
func (e endpoint) isEnginePort() bool { return e.use == "" }

// String returns the key of Facts.Paths.
func (e endpoint) String() string { return e.protocol + "/" + e.address() }

// listener returns the endpoint as listen.sh wants it.
func (e endpoint) listener() string { return e.protocol + "/" + strconv.Itoa(e.port) }

// endpoints returns the ports of a host that others have to reach.
func (s *HostState) endpoints(o *Options) []endpoint {
	// The data plane uses the two ports after the engine's.
	relayPort := o.Port + 1
	meshPort := o.Port + 2
	all := []endpoint{
		{s, tcp, relayPort, "published ports don't reach its tasks from there"},
		{s, udp, meshPort, "encrypted networks don't connect the two"},
	}
	if s.Role == api.RoleEngine {
		all = append(all, endpoint{s, tcp, o.Port, ""})
	}
	if api.RelaysMesh(s.Labels) {
		all = append(all, endpoint{s, udp, relayPort, "it can't relay for that host"})
	}
	return all
}

// endpointsFrom returns those that a host tries to reach: the engines' and the
// next host's. So each host is tried from another one, and the number of tries
// doesn't grow with the square of the hosts.
func endpointsFrom(s *HostState, all []*HostState, o *Options) (tried []endpoint) {
	var ring []*HostState // the hosts whose addresses are known
	for _, other := range all {
		if other.Facts != nil && other.address() != "" {
			ring = append(ring, other)
		}
	}
	if len(ring) == 0 {
		return nil
	}
	next := (slices.Index(ring, s) + 1) % len(ring) // a host outside the ring tries the first one
	for i, other := range ring {
		if other != s && (i == next || other.Role == api.RoleEngine) {
			tried = append(tried, other.endpoints(o)...)
		}
	}
	return tried
}
