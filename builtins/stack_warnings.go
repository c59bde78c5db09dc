package builtins

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// warnAboutLikelyMistakes warns about declarations that are allowed, but rarely intended.
func (b *stackBuilder) warnAboutLikelyMistakes() {
	dependents := map[string][]*api.ServiceSpec{}
	for _, s := range b.spec.Services {
		for _, name := range spec.Needs(s) {
			dependents[name] = append(dependents[name], s)
		}
	}
	for _, s := range b.spec.Services {
		b.warnIfNeverGivesUp(s)
		b.warnIfNoTraffic(s)
		b.warnIfCannotGuard(s)
		b.warnIfNeverRefreshed(s)
		b.warnIfNeverSleeps(s, dependents[s.Name])
	}
	for _, n := range b.spec.Networks {
		b.warnIfSubnetTooSmall(n)
	}
}

// warnIfNeverGivesUp warns about a max_attempts that can't be reached within its window.
func (b *stackBuilder) warnIfNeverGivesUp(s *api.ServiceSpec) {
	r := s.Restart
	why := WhyAttemptsUnreachable(r.GetDelay().AsDuration(), r.GetMaxDelay().AsDuration(), r.GetWindow().AsDuration(),
		int(r.GetMaxAttempts()))
	if why != "" {
		b.warn(r.Origin, "service %q: %s", s.Name, why)
	}
}

// warnIfNoTraffic warns about a strategy of @orch//traffic.star for a service without
// routes or the published ports that it needs: weighted_canary would always fail, or see no HTTP
// error, and dark_launch would copy nothing.
func (b *stackBuilder) warnIfNoTraffic(s *api.ServiceSpec) {
	strategy, ok := strings.CutPrefix(s.Update.GetStrategy(), "@orch//traffic.star:")
	if !ok || slices.ContainsFunc(s.Routes, spec.SeesRequests) {
		return
	}
	published := func(p *api.PortSpec) bool { return p.Publish > 0 && p.Mode != api.PortHost }
	http := func(p *api.PortSpec) bool { return published(p) && p.Protocol == api.ProtocolHTTP }
	const missing = `service %q publishes no port of protocol "http", so `
	switch {
	case len(s.Routes) == 0 && !slices.ContainsFunc(s.Ports, published):
		b.warn(s.Update.Origin, "service %q publishes no port, so its strategy has no requests to distribute", s.Name)
	case spec.PublishesOnlyRoles(s):
		b.warn(s.Update.Origin, "service %q publishes only ports with a role, so its strategy has no requests to "+
			"distribute", s.Name)
	case slices.ContainsFunc(s.Ports, http):
		return // the ingress sees each request, which is all that these strategies need
	case strategy == "weighted_canary":
		b.warn(s.Update.Origin, missing+"its strategy compares how tasks accept connections, and never sees an "+
			"HTTP error: write port(..., protocol = \"http\") if it serves HTTP", s.Name)
	case mirrors(s.Update):
		b.warn(s.Update.Origin, missing+"no request can be mirrored: write port(..., protocol = \"http\")", s.Name)
	}
}

// warnIfCannotGuard warns about the strategy guarded for a service whose new tasks can't all run beside the old
// ones. A plan would only show that at the first update.
func (b *stackBuilder) warnIfCannotGuard(s *api.ServiceSpec) {
	if s.Update.GetStrategy() != "@orch//traffic.star:guarded" {
		return
	}
	why, replicas := "", int(spec.MaxReplicas(s))
	switch room, err := spec.Amount(s.Update.MaxSurge, replicas); {
	case s.AtMostOne:
		why = "it has at_most_one"
	case spec.WhyExclusive(s.Task) != "" && s.Update.Order != api.OrderStartFirst:
		why = spec.Shown(spec.WhyExclusive(s.Task))
	case s.Update.MaxSurge != "" && err == nil && room < replicas:
		why = "it has max_surge = " + s.Update.MaxSurge
	case len(s.Task.HostPorts) > 0:
		why = "it listens on fixed ports of its host, so each new task needs a spare node"
	case s.GetPlacement().GetMaxPerNode() == 1:
		why = "it has max_per_node = 1, so each new task needs a spare node"
	default:
		return
	}
	b.warn(s.Update.Origin, "service %q: guarded runs both versions at once, but %s: use the default strategy, "+
		"rollout(), instead", s.Name, why)
}

// mirrors reports whether a strategy's parameters ask for copies of requests.
func mirrors(p *api.RolloutPolicy) bool {
	var params struct{ Mirror any }
	_ = json.Unmarshal([]byte(p.ParamsJson), &params) // invalid parameters are reported elsewhere
	return params.Mirror != nil && params.Mirror != 0.0
}

// reservedAddresses is how many addresses of a network tasks can't have: its own, that
// of the hosts, and broadcast.
const reservedAddresses = 3

// warnIfSubnetTooSmall warns about a subnet that is too small for its services and their tasks.
func (b *stackBuilder) warnIfSubnetTooSmall(n *api.NetworkSpec) {
	p, err := netip.ParsePrefix(n.Subnet)
	if err != nil || !p.Addr().Is4() {
		return
	}
	has := 1<<(32-p.Bits()) - reservedAddresses
	needs := 0
	for _, s := range b.spec.Services {
		if slices.Contains(s.Task.GetNetworks(), n.Name) {
			tasks := max(int(spec.MaxReplicas(s)), 1)
			needs += tasks + 1 // the service has a virtual address of its own
		}
	}
	if needs > has {
		b.warn(n.Origin, "network %q: subnet %s has %d addresses for services and their tasks, "+
			"but they need %d: some tasks will stay pending", n.Name, n.Subnet, max(has, 0), needs)
	}
}
