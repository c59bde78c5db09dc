package transparent

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"orch/engine/api"
)

// Sources chooses source addresses. The zero value is ready, and it is safe for concurrent use.
type Sources struct {
	mu        sync.Mutex
	readAt    time.Time
	addresses []netlink.Addr // of this host
	subnets   []netip.Prefix // of its containers
}

// Local returns the source address for a client that has connected to this node. It is invalid if the connection comes
// from the host's own address.
func (s *Sources) Local(client netip.Addr, t *api.Target) netip.Addr {
	return s.source(client, t, false)
}

// Relayed is like Local, for a client of another node.
func (s *Sources) Relayed(client netip.Addr, t *api.Target) netip.Addr {
	return s.source(client, t, true)
}

func (s *Sources) source(client netip.Addr, t *api.Target, relayed bool) netip.Addr {
	if !t.Transparent {
		return netip.Addr{}
	}
	return choose(client.Unmap(), t, relayed, s.containerSubnets(time.Now()))
}

// choose returns the source address for a client, given the subnets of this host's containers.
func choose(client netip.Addr, t *api.Target, relayed bool, subnets []netip.Prefix) netip.Addr {
	task, _ := netip.ParseAddrPort(t.Address)
	// A container's address can't be kept: Docker drops the replies to it, unless the task sends them directly.
	i := slices.IndexFunc(subnets, func(p netip.Prefix) bool { return p.Contains(client) })
	isContainer := i >= 0
	isOnTaskSubnet := isContainer && subnets[i].Contains(task.Addr())
	if !relayed && (client.IsLoopback() || isOnTaskSubnet) {
		return netip.Addr{} // the client is on the task's subnet, as the host is; Docker shows the gateway, too
	}
	isUnicastIPv4 := client.Is4() && (client.IsGlobalUnicast() || client.IsLinkLocalUnicast())
	if isContainer || t.Unrouted || !isUnicastIPv4 {
		return StandIn
	}
	return client
}

// subnetsMaxAge is how long a new Docker network may go unnoticed.
const subnetsMaxAge = time.Second

// containerSubnets returns the subnets of this host's containers. If they can't be read, the last result stays.
func (s *Sources) containerSubnets(now time.Time) []netip.Prefix {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.readAt) < subnetsMaxAge {
		return s.subnets
	}
	s.readAt = now
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	isSame := func(a, b netlink.Addr) bool { return a.Equal(b) && a.LinkIndex == b.LinkIndex }
	if err != nil || slices.EqualFunc(addresses, s.addresses, isSame) {
		return s.subnets
	}
	links, err := netlink.LinkList() // slow with many containers
	if err != nil {
		s.readAt = time.Time{} // a link has changed meanwhile
		return s.subnets
	}
	s.addresses = addresses
	s.subnets = nil
	bridges := containerBridges(links)
	for _, a := range addresses {
		if p, err := netip.ParsePrefix(a.IPNet.String()); err == nil && bridges[a.LinkIndex] {
			s.subnets = append(s.subnets, p)
		}
	}
	return s.subnets
}

// containerBridges returns the indexes of the bridges that only connect containers, unlike the bridge to a LAN.
func containerBridges(links []netlink.Link) map[int]bool {
	all := map[int]bool{}
	for _, l := range links {
		all[l.Attrs().Index] = l.Type() == "bridge"
	}
	for _, l := range links {
		if l.Type() != "veth" && l.Type() != "vxlan" {
			delete(all, l.Attrs().MasterIndex)
		}
	}
	return all
}
