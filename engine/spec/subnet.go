package spec

import (
	"fmt"
	"net/netip"
)

// MeshRange contains the addresses of the nodes in the cluster's own mesh.
var MeshRange = netip.MustParsePrefix("10.192.0.0/16")

// reservedRanges of IPv4 (RFC 6890) can't be used for a network, as kernels and routers treat them
// differently.
var reservedRanges = []struct {
	prefix netip.Prefix
	what   string
}{
	{netip.MustParsePrefix("0.0.0.0/8"), `"this network"`},
	{netip.MustParsePrefix("127.0.0.0/8"), "loopback"},
	{netip.MustParsePrefix("169.254.0.0/16"), "link-local"},
	{netip.MustParsePrefix("224.0.0.0/4"), "multicast"},
	{netip.MustParsePrefix("240.0.0.0/4"), "reserved"},
	{MeshRange, "the cluster's own mesh"},
}

// subnetProblem returns why a network can't have a subnet, or "". Only the cluster knows whether it
// is free.
func subnetProblem(text string) string {
	p, err := netip.ParsePrefix(text)
	if text == "" || err != nil || !p.Addr().Is4() {
		return "" // its form is checked elsewhere
	}
	for _, s := range reservedRanges {
		if s.prefix.Overlaps(p) {
			return fmt.Sprintf("subnet %s overlaps %s (%s): choose one of 10.0.0.0/8, 172.16.0.0/12 or "+
				"192.168.0.0/16, or none", text, s.prefix, s.what)
		}
	}
	return ""
}
