package confine

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// scanNetwork checks a network. n is nil if a task names one that the stack doesn't declare. An external network is one
// that the stack joins, but doesn't own.
func (f *finder) scanNetwork(n *api.NetworkSpec) {
	f.scanned[n] = true
	if n == nil {
		return
	}
	switch {
	case n.External && n.Name == "none":
		return // the task has no network at all
	case n.External && n.Name == "host":
		f.add(n.Origin, "network:host", "uses the node's network")
	case n.External:
		f.add(n.Origin, "network:"+n.Name, "joins the external network %q", n.Name)
	default:
		if n.Subnet != "" {
			f.add(n.Origin, "subnet:"+n.Subnet, "has nodes route %s to network %q", n.Subnet, n.Name)
		}
		f.scanLabels(n.Origin, n.Labels)
	}
}

func (f *finder) addReference(origin, service string) {
	f.add(origin, "service:"+service, "refers to service %q of another stack", service)
}

// firstOpenPort is the lowest port that any user of a Linux host may bind.
const firstOpenPort = 1024

// nodePorts are the ports above firstOpenPort that Docker's API, Swarm and orch use by default.
var nodePorts = []uint32{2375, 2376, 2377, 4747, 4748, 4749, 4750, 4789, 7946}

func portGrant(port uint32, protocol string) string {
	if protocol == api.ProtocolUDP {
		return fmt.Sprintf("port:%d/udp", port)
	}
	return fmt.Sprintf("port:%d", port)
}

// scanPorts checks the published ports of a service. An ordinary port from 1024 up that orch publishes on all addresses
// needs no grant. reserved has the ports of this cluster's routes and engines.
func (f *finder) scanPorts(svc *api.ServiceSpec, reserved []uint32) {
	for _, p := range svc.Ports {
		if p.Publish == 0 {
			continue
		}
		grant := portGrant(p.Publish, p.Protocol)
		switch {
		case p.Mode == api.PortHost:
			f.add(p.Origin, grant, "binds port %d of its node", p.Publish)
		case p.HostIp != "":
			f.add(p.Origin, grant, "publishes port %d on the nodes' address %s", p.Publish, p.HostIp)
		case p.Publish < firstOpenPort || slices.Contains(nodePorts, p.Publish) || slices.Contains(reserved, p.Publish):
			f.add(p.Origin, grant, "publishes port %d, which is reserved for nodes and routes", p.Publish)
		}
	}
	// A port that was found above has the same grant, so it is listed only once.
	f.scanHostPorts(svc.Task)
}

func (f *finder) scanHostPorts(t *api.TaskSpec) {
	for _, p := range t.GetHostPorts() {
		f.add(currentOrigin, portGrant(p.Port, p.Protocol), "binds port %d of its node", p.Port)
	}
}

// scanAliases checks the names that a service could take from the clients of other stacks.
func (f *finder) scanAliases(svc *api.ServiceSpec) {
	if !slices.ContainsFunc(svc.Task.GetNetworks(), f.isOpenToOtherStacks) {
		return
	}
	names := svc.Aliases
	// On an external network that it joins by its Compose name, the service's own name also resolves for other
	// projects, so it counts as an alias. That doesn't apply on the stack's own network: whoever joins a network trusts
	// the names of its owner's services.
	if f.joinsByComposeName(svc) {
		names = append([]string{svc.Name}, names...)
	}
	for _, name := range names {
		f.add(currentOrigin, "alias:"+name, "answers to the name %q on a network that other stacks may join", name)
	}
}

// isOpenToOtherStacks reports whether a network is one that this stack shares, or another stack's (STACK/NETWORK).
func (f *finder) isOpenToOtherStacks(network string) bool {
	n := spec.Find(f.stack.GetNetworks(), network)
	isOfOtherStack := n.GetExternal() && strings.Contains(network, "/")
	return n.GetShared() || isOfOtherStack
}

// joinsByComposeName reports whether a service joins an external network by the name that it has under Compose.
func (f *finder) joinsByComposeName(svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(svc.Task.GetNetworks(), func(name string) bool {
		return spec.Find(f.stack.GetNetworks(), name).GetExternal() && svc.NetworkNames[name] != ""
	})
}

// scanOutbound checks the URLs that engines and nodes request for a service. The URLs in strategies, scaling policies,
// alert functions and notify() aren't in the specification: they are checked when they are requested.
func (f *finder) scanOutbound(svc *api.ServiceSpec) {
	for _, a := range svc.Alerts {
		if address := a.Check.GetUrl(); address != "" {
			f.add(a.Origin, URLGrant(address), "has the leader request a URL for alert %q", a.Name)
		}
	}
	for _, r := range svc.Routes {
		if address := r.ForwardAuth.GetUrl(); address != "" {
			f.add(r.Origin, URLGrant(address), "has nodes request a URL for the forward_auth of %s", r.Host)
		}
	}
}
