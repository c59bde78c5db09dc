package daemon

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"orch/cmd/internal/cli"
)

// Link is a network interface of this host with its addresses of one family.
type Link struct {
	name      string
	addresses []string
	inner     bool // leads to containers, virtual machines or a VPN
	down      bool
}

// String returns the link's addresses and its name: "10.0.0.11 (eth0)".
func (l Link) String() string { return strings.Join(l.addresses, ", ") + " (" + l.name + ")" }

// AdvertiseAddress returns the address that other hosts should reach this one at: the source address of packets to
// peer. If peer is "", it is the address of the only link that can lead to other hosts, or of the link with the default
// route; others are the other candidates then.
func AdvertiseAddress(peer string) (address string, others []Link, err error) {
	if peer != "" {
		if address, err = localAddress(peer); err != nil {
			return "", nil, fmt.Errorf("cannot find this host's address: %w; use --advertise", err)
		}
		return address, nil, nil
	}
	links, err := hostLinks(netlink.FAMILY_V4)
	if err != nil {
		return "", nil, fmt.Errorf("cannot find this host's address: %w; use --advertise", err)
	}
	route, _ := localAddress(unusedAddress) // "" without a default route
	return chooseAddress(links, route)
}

// unusedAddress is an address that no host has (RFC 5737).
const unusedAddress = "203.0.113.1:9"

// localAddress returns the source address of packets to peer. It sends none.
func localAddress(peer string) (string, error) {
	c, err := net.Dial("udp", peer)
	if err != nil {
		return "", err
	}
	defer c.Close()
	host, _, err := net.SplitHostPort(c.LocalAddr().String())
	return host, err
}

// chooseAddress returns the address to advertise and the other candidates. route is the source address of the default
// route, or "".
func chooseAddress(links []Link, route string) (string, []Link, error) {
	outer := slices.DeleteFunc(slices.Clone(links), func(l Link) bool { return l.inner || l.down })
	if len(outer) == 0 {
		text := "this host has no address that others could reach"
		if len(links) > 0 {
			text += ", only " + FormatLinks(links)
		}
		return "", nil, errors.New(text + "; use --advertise")
	}
	if len(outer) == 1 && len(outer[0].addresses) == 1 {
		return outer[0].addresses[0], nil, nil
	}
	var others []Link
	for _, l := range outer {
		l.addresses = slices.DeleteFunc(slices.Clone(l.addresses), func(a string) bool { return a == route })
		if len(l.addresses) > 0 {
			others = append(others, l)
		}
	}
	if slices.ContainsFunc(outer, func(l Link) bool { return slices.Contains(l.addresses, route) }) {
		return route, others, nil
	}
	return "", nil, cli.Exit(2, "orch: this host has several addresses: "+FormatLinks(others)+
		". Choose the one that the other hosts reach with --advertise ADDRESS")
}

// FormatLinks returns links as a list for people: "10.0.0.11 (eth0), 192.168.1.5 (eth1)".
func FormatLinks(links []Link) string {
	return strings.Join(cli.Texts(links, Link.String), ", ")
}

// hostLinks returns this host's links that have a global address of a family, such as netlink.FAMILY_V4.
func hostLinks(family int) ([]Link, error) {
	addresses, err := netlink.AddrList(nil, family)
	if err != nil {
		return nil, err
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var links []Link
	for _, i := range interfaces {
		l := Link{name: i.Name, down: i.Flags&net.FlagRunning == 0}
		for _, a := range addresses {
			if a.LinkIndex == i.Index && a.IP.IsGlobalUnicast() {
				l.addresses = append(l.addresses, a.IP.String())
			}
		}
		if len(l.addresses) > 0 {
			l.inner = isInner(filepath.Join("/sys/class/net", i.Name))
			links = append(links, l)
		}
	}
	return links, nil
}

func familyOf(ip netip.Addr) int {
	if ip.Is6() {
		return netlink.FAMILY_V6
	}
	return netlink.FAMILY_V4
}

// linkHas reports whether a link exists and has an address. It is much cheaper than hostLinks.
func linkHas(name string, ip netip.Addr) bool {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return false
	}
	addresses, _ := netlink.AddrList(link, netlink.FAMILY_ALL) // without any, the caller looks at all links
	return slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.IP.Equal(ip.AsSlice()) })
}

// innerNames are prefixes of links that container networks create and that sysfs doesn't tell from physical ones.
var innerNames = []string{"cali", "cilium", "kube-", "nodelocaldns"}

// isInner reports whether the link of a folder in sysfs leads to containers, virtual machines or a VPN. A bridge with a
// physical port leads to other hosts.
func isInner(dir string) bool {
	if slices.ContainsFunc(innerNames, func(p string) bool { return strings.HasPrefix(filepath.Base(dir), p) }) {
		return true
	}
	if _, err := os.Stat(filepath.Join(dir, "tun_flags")); err == nil {
		return true
	}
	uevent, _ := os.ReadFile(filepath.Join(dir, "uevent")) // some links have none
	switch kind, _, _ := strings.Cut(string(uevent), "\n"); kind {
	case "DEVTYPE=wireguard", "DEVTYPE=vxlan", "DEVTYPE=geneve":
		return true
	case "DEVTYPE=bridge":
		return !hasPhysicalPort(dir)
	}
	return false
}

// hasPhysicalPort reports whether the bridge of a folder in sysfs includes a network card, or a bond of some.
func hasPhysicalPort(bridge string) bool {
	ports, _ := filepath.Glob(filepath.Join(bridge, "brif", "*"))
	for _, port := range ports {
		name := filepath.Base(port)
		_, err := os.Stat(filepath.Join(filepath.Dir(bridge), name, "device"))
		if err == nil || strings.HasPrefix(name, "bond") {
			return true
		}
	}
	return false
}
