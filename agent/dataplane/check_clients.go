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

// checkClientPaths reports the rules of iptables that keep the clients of a port from the proxy, and returns whether
// there is none. Ports that are closed have their own finding.
func (p *Plane) checkClientPaths(ctx context.Context, closed []*api.ClosedPort, found report) (ok bool) {
	listeners := p.Listeners()
	if p.networks == nil || len(listeners) == 0 {
		return true // only root can read the rules
	}
	host, err := readDevices()
	if err != nil {
		return true
	}
	ok = true
	nat := p.networks.admission.ReadNAT(ctx)
	filter := p.networks.admission.ReadFilter(ctx)
	mainAddress := p.mainAddress(host)
	for _, l := range listeners {
		packet := clientPacket(l, mainAddress, host)
		if packet.To.IsLoopback() || packet.To.Is6() || isClosed(l, closed) {
			continue // the rules only apply to IPv4 clients on other hosts
		}
		if d, isDiverted := nat.FindDiversion(packet); isDiverted {
			if !leadsToProxy(d, l, listeners, host) {
				ok = false
				found("", api.CheckFirewall, divertedPort(l, d), "")
			}
			continue // the filter only sees the packet with its new destination
		}
		if drop := filter.FindDrop(packet); drop.IsCertain {
			ok = false
			found("", api.CheckFirewall, blockedPort(l, packet.To, drop), "")
		}
	}
	return ok
}

func divertedPort(l endpoints.Listener, d firewall.Diversion) error {
	return fmt.Errorf("clients of %s don't reach orch, because the rule `%s` diverts them: "+
		"if it belongs to a container (see `docker ps`), stop that; otherwise delete it with `%s -t nat %s`, "+
		"or publish another port", portText(l), d.Rule, d.Program, strings.Replace(d.Rule, "-A ", "-D ", 1))
}

// blockedPort returns a note, because an operator may have closed the port on purpose. address may be the zero value.
func blockedPort(l endpoints.Listener, address netip.Addr, drop firewall.Drop) note {
	clients := "all clients of " + portText(l)
	if l.HostIP == "" && address.IsValid() {
		clients += " at " + address.String()
	}
	if drop.Rule == firewall.DropInputPolicy {
		return note(fmt.Sprintf("the host's firewall drops %s, because none of its rules allows them: unless that is "+
			"what you want, open the port, as with `ufw allow %d/%s`", clients, l.Port, protocolOf(l)))
	}
	return note(fmt.Sprintf("the host's firewall stops %s with the iptables rule `%s`: unless that is what you want, "+
		"delete the rule", clients, drop.Rule))
}

func portText(l endpoints.Listener) string {
	return api.PortText(&api.ClosedPort{HostIp: l.HostIP, Port: l.Port, Protocol: protocolOf(l)})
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
	packet := firewall.Packet{To: mainAddress, IsForHost: true, IsFromClient: true, IsUDP: l.IsUDP, Port: l.Port}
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
