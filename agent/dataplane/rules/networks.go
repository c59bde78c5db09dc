package rules

import (
	"net/netip"
	"slices"
)

// Networks are IP networks, and single addresses.
type Networks []netip.Prefix

// ParseNetworks parses networks such as "10.0.0.0/8" and addresses. The engine has refused invalid ones; they are left
// out.
func ParseNetworks(all []string) (networks Networks) {
	for _, text := range all {
		if p, err := netip.ParsePrefix(text); err == nil {
			const mappedBits = 96 // of "::ffff:", which Contain removes from addresses, too
			if p.Addr().Is4In6() && p.Bits() >= mappedBits {
				p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappedBits)
			}
			networks = append(networks, p)
		} else if a, err := netip.ParseAddr(text); err == nil {
			networks = append(networks, netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()))
		}
	}
	return networks
}

// Contain reports whether an IP address is in one of the networks.
func (n Networks) Contain(address string) bool {
	if len(n) == 0 {
		return false
	}
	a, err := netip.ParseAddr(address)
	a = a.Unmap().WithZone("")
	return err == nil && slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(a) })
}
