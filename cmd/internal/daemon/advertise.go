package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"orch/agent/dataplane"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/problem"
)

// refreshAddress updates the address in a data folder's settings, and returns them with its state.
func refreshAddress(f *datadir.Folder) (s datadir.Settings, state dataplane.Address, err error) {
	stored, err := f.Settings()
	if err != nil {
		return s, state, err
	}
	s, state, err = inspectAddress(f, stored)
	if err != nil || s == stored {
		return s, state, err
	}
	outdated := false
	err = f.UpdateSettings(func(now *datadir.Settings) {
		outdated = *now != stored
		if !outdated {
			*now = s
		}
	})
	if outdated { // the settings were changed meanwhile, as by `orch cluster advertise`
		return refreshAddress(f)
	}
	return s, state, err
}

// inspectAddress applies followAddress to this host's links.
func inspectAddress(f *datadir.Folder, s datadir.Settings) (datadir.Settings, dataplane.Address, error) {
	host, _, _ := net.SplitHostPort(s.Advertise)
	ip, _ := netip.ParseAddr(host)
	// Names follow by themselves, and loopback addresses never change.
	if !ip.IsGlobalUnicast() {
		return s, dataplane.Address{Host: host}, nil
	}
	// In the usual case, the address is still on its link, which saves listing all links.
	// A stand-in (see followAddress) needs that list, to notice when the original link has an address again.
	if !s.StandIn && linkHas(s.Link, ip) {
		return s, dataplane.Address{Host: host}, nil
	}
	links, err := hostLinks(familyOf(ip))
	if err != nil {
		return s, dataplane.Address{}, fmt.Errorf("cannot list this host's addresses: %w", err)
	}
	route := ""
	if s.Guessed {
		route, _ = localAddress(cmp.Or(otherEngine(f), unusedAddress)) // "" without a route
	}
	s, state := followAddress(s, links, route)
	return s, state, nil
}

// OwnLostAddress returns problem.LostAddress if the host of a data folder is known to have lost its address, or "".
func OwnLostAddress(f *datadir.Folder) string {
	s, err := f.Settings()
	if err != nil {
		return ""
	}
	if _, state, err := inspectAddress(f, s); err == nil && state.Lost {
		return problem.LostAddress(state.Host, state.Own)
	}
	return ""
}

// otherEngine returns the address of an engine on another host, or "".
func otherEngine(f *datadir.Folder) string {
	for _, e := range f.Membership().GetEngines() {
		if e.NodeId != f.ID {
			return e.Address
		}
	}
	return ""
}

// Advertise saves the address at which other hosts reach a node, and returns it with its port. If host is "", it is
// guessed, now and whenever the host loses it.
func Advertise(f *datadir.Folder, host string) (address string, err error) {
	s, err := f.Settings()
	if err != nil {
		return "", err
	}
	if f.Membership() == nil || s.Advertise == "" {
		return "", errors.New("this host is not in a cluster that others can join: `orch cluster init` creates one")
	}
	guessed := host == ""
	if guessed {
		if host, _, err = AdvertiseAddress(otherEngine(f)); err != nil {
			return "", errors.New("cannot guess this host's address: choose one with `orch cluster advertise ADDRESS`")
		}
	}
	err = f.UpdateSettings(func(s *datadir.Settings) {
		*s = withHost(*s, host)
		s.Guessed = guessed
		s.Link = "" // the next check finds the link of the new address
		s.StandIn = false
		address = s.Advertise
	})
	return address, err
}
