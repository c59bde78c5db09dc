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
	all := []endpoint{
		{s, tcp, o.Port + 1, "published ports don't reach its tasks from there"},
		{s, udp, o.Port + 2, "encrypted networks don't connect the two"},
	}
	if s.Role == api.RoleEngine {
		all = append(all, endpoint{s, tcp, o.Port, ""})
	}
	if api.RelaysMesh(s.Labels) {
		all = append(all, endpoint{s, udp, o.Port + 1, "it can't relay for that host"})
	}
	return all
}

// endpointsFrom returns those that a host tries to reach: the engines' and the
// next host's. So each host is tried from another one, and the number of tries
// doesn't grow with the square of the hosts.
func endpointsFrom(s *HostState, all []*HostState, o *Options) (tried []endpoint) {
	unknown := func(e *HostState) bool { return e.Facts == nil || e.address() == "" }
	all = slices.DeleteFunc(slices.Clone(all), unknown)
	next := (slices.Index(all, s) + 1) % max(len(all), 1)
	for i, other := range all {
		if other != s && (i == next || other.Role == api.RoleEngine) {
			tried = append(tried, other.endpoints(o)...)
		}
	}
	return tried
}
