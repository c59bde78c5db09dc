package daemon

import (
	"cmp"
	"net"
	"slices"

	"orch/agent/dataplane"
	"orch/engine/membership/datadir"
)

// followAddress returns the settings that fit a host's links, and the state of the address in them. route is the source
// address of packets to other hosts, or "".
//
// An address stays while the host has it. A guessed one that is gone is replaced by one of the same link. Only while
// that link has none does the link with the route stand in: it may lead to another network, such as the internet.
func followAddress(s datadir.Settings, links []Link, route string) (datadir.Settings, dataplane.Address) {
	host, _, _ := net.SplitHostPort(s.Advertise)
	find := func(is func(Link) bool) *Link {
		if i := slices.IndexFunc(links, is); i >= 0 {
			return &links[i]
		}
		return nil
	}
	current := find(func(l Link) bool { return slices.Contains(l.addresses, net.ParseIP(host).String()) })
	home := find(func(l Link) bool { return l.name == s.Link })
	routed := find(func(l Link) bool { return !l.inner && !l.down && slices.Contains(l.addresses, route) })
	switch {
	case current != nil && !s.StandIn: // the host still has its address
		s.Link = current.name
	case s.Guessed && home != nil: // its link has another address, as after a new DHCP lease
		host = home.addresses[0]
		if slices.Contains(home.addresses, route) {
			host = route
		}
		s.StandIn = false
	case current != nil: // the stand-in stays until the original link has an address again
		return s, dataplane.Address{Host: host}
	case s.Guessed && routed != nil: // the original link has no address, or was never recorded
		host = route
		s.Link = cmp.Or(s.Link, routed.name)
		s.StandIn = s.Link != routed.name
	default:
		// A chosen address that no link has ever had isn't lost: it may belong to a NAT in front of the host.
		a := dataplane.Address{Host: host, Lost: s.Guessed || s.Link != ""}
		for _, l := range links {
			if !l.inner {
				a.Own = append(a.Own, l.addresses...)
			}
		}
		return s, a
	}
	return withHost(s, host), dataplane.Address{Host: host}
}

// withHost returns settings that advertise another host, with the same port. An engine that listened only on the old
// address listens on the new one.
func withHost(s datadir.Settings, host string) datadir.Settings {
	old, port, _ := net.SplitHostPort(s.Advertise)
	if host == old {
		return s
	}
	s.Advertise, s.Moved = net.JoinHostPort(host, port), true
	if at, port, err := net.SplitHostPort(s.Listen); err == nil && at == old {
		s.Listen = net.JoinHostPort(host, port)
	}
	return s
}
