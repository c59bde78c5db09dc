package api

import (
	"net"
	"net/netip"
	"strconv"
)

// PortText returns a published port as text, such as "port 8080" or "10.0.0.1:53/udp".
func PortText(p *ClosedPort) string {
	text := "port " + strconv.FormatUint(uint64(p.Port), 10)
	if p.HostIp != "" {
		text = net.JoinHostPort(p.HostIp, strconv.FormatUint(uint64(p.Port), 10))
	}
	if p.Protocol == ProtocolUDP {
		text += "/udp"
	}
	return text
}

// Gateway returns the address that every host has in a network: the first of its subnet (CIDR). It
// returns "" if the subnet is invalid.
func Gateway(subnet string) string {
	p, err := netip.ParsePrefix(subnet)
	if err != nil {
		return ""
	}
	return p.Masked().Addr().Next().String()
}

// HardwareAddress returns the MAC address of a task with an IPv4 address, which every host can
// compute. It returns nil for other addresses.
func HardwareAddress(ip net.IP) net.HardwareAddr {
	ip = ip.To4()
	if ip == nil {
		return nil
	}
	return net.HardwareAddr{0x02, 0x42, ip[0], ip[1], ip[2], ip[3]}
}

// Tasks send their DNS queries to DNSPort of their gateway. On a node where a service needs that port, they are
// redirected to SpareDNSPort, which is among the ports that firewalls have to admit from tasks anyway.
const DNSPort, SpareDNSPort = 53, 20053

// SpareDNSPorts returns SpareDNSPort for both protocols.
func SpareDNSPorts() []*OpenPort {
	return []*OpenPort{{Port: SpareDNSPort}, {Port: SpareDNSPort, Udp: true}}
}
