package dataplane

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/firewall"
	"orch/engine/api"
)

// checkDiversions reports the NAT rules that send the clients of a port elsewhere before they reach the proxy, and
// returns whether there is none. Ports that are closed have their own finding.
func (p *Plane) checkDiversions(ctx context.Context, closed []*api.ClosedPort, found report) (ok bool) {
	listeners := p.Listeners()
	if p.networks == nil || len(listeners) == 0 {
		return true // only root can read the rules
	}
	host, err := readDevices()
	if err != nil {
		return true
	}
	ok = true
	rules := p.networks.admission.ReadNAT(ctx)
	mainAddress := p.mainAddress(host)
	for _, l := range listeners {
		packet := clientPacket(l, mainAddress, host)
		if packet.To.IsLoopback() || packet.To.Is6() || isClosed(l, closed) {
			continue // the rules only apply to IPv4 clients on other hosts
		}
		d, isDiverted := rules.FindDiversion(packet)
		if !isDiverted || leadsToProxy(d, l, listeners, host) {
			continue
		}
		ok = false
		port := api.PortText(&api.ClosedPort{HostIp: l.HostIP, Port: l.Port, Protocol: protocolOf(l)})
		found("", api.CheckFirewall, fmt.Errorf("clients of %s don't reach orch, because the rule `%s` diverts them: "+
			"if it belongs to a container (see `docker ps`), stop that; otherwise delete it with `%s -t nat %s`, "+
			"or publish another port", port, d.Rule, d.Program, strings.Replace(d.Rule, "-A ", "-D ", 1)), "")
	}
	return ok
}

// mainAddress returns the address at which clients are taken to reach this host, or the zero value. A rule for one of
// its other addresses is likely to be deliberate.
func (p *Plane) mainAddress(host devices) netip.Addr {
	advertised, err := netip.ParseAddr(p.currentAddress().Host)
	if err == nil && !advertised.IsLoopback() && host.holderOf(advertised.String()) != nil {
		return advertised
	}
	// The node advertises a name, or the address of a router.
	route, _ := routeTo(anywhere) // without a route, there is no source either
	source, _ := netip.AddrFromSlice(route.Src.To4())
	return source
}

// clientPacket returns the first packet that a client on another host sends to a listener.
func clientPacket(l endpoints.Listener, mainAddress netip.Addr, host devices) firewall.Packet {
	packet := firewall.Packet{To: mainAddress, IsForHost: true, IsUDP: l.IsUDP, Port: l.Port}
	if address, err := netip.ParseAddr(l.HostIP); err == nil && !address.IsUnspecified() {
		packet.To = address
	}
	if device := host.holderOf(packet.To.String()); device != nil {
		packet.In = device.Name
	}
	return packet
}

// leadsToProxy reports whether a rule only passes the clients of a listener on to another port or address of the proxy.
func leadsToProxy(d firewall.Diversion, from endpoints.Listener, all []endpoints.Listener, host devices) bool {
	if d.Address != "" && host.holderOf(d.Address) == nil {
		return false
	}
	return slices.ContainsFunc(all, func(l endpoints.Listener) bool {
		return l.Port == d.Port && l.IsUDP == from.IsUDP
	})
}

func isClosed(l endpoints.Listener, closed []*api.ClosedPort) bool {
	return slices.ContainsFunc(closed, func(c *api.ClosedPort) bool {
		return c.Port == l.Port && c.HostIp == l.HostIP && (c.Protocol == api.ProtocolUDP) == l.IsUDP
	})
}

func protocolOf(l endpoints.Listener) string {
	if l.IsUDP {
		return api.ProtocolUDP
	}
	return api.ProtocolTCP
}
