package overlay

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// joined is a network's vxlan device, with the neighbours that the kernel has for it.
type joined struct {
	kernel        *netlink.Handle
	bridge, vxlan int               // indexes of links
	entries       map[string]string // address to host
}

// parse returns a host's address. Names have been resolved before.
func parse(host string) (net.IP, error) {
	if ip := net.ParseIP(host); ip != nil {
		return ip, nil
	}
	return nil, fmt.Errorf("%q is not an IP address", host)
}

// ensure returns a network's vxlan device as a port of its bridge. It creates the device, or
// replaces one with other settings.
func ensure(k *netlink.Handle, n *api.OverlayNetwork, bridge netlink.Link, source net.IP) (netlink.Link, error) {
	port := PlainPort
	if n.Encrypted {
		port = EncryptedPort
	}
	name := device(n.Vni)
	if link, err := k.LinkByName(name); err == nil {
		if hasSettings(link, n.Vni, port, source) {
			return link, plug(k, link, bridge)
		}
		if err := k.LinkDel(link); err != nil {
			return nil, err
		}
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	attrs.MTU = int(n.Mtu)
	err := k.LinkAdd(&netlink.Vxlan{
		LinkAttrs: attrs, VxlanId: int(n.Vni), SrcAddr: source, Port: port, Learning: false, UDPCSum: true,
	})
	if err != nil {
		return nil, err
	}
	link, err := k.LinkByName(name)
	if err != nil {
		return nil, err
	}
	return link, plug(k, link, bridge)
}

// hasSettings reports whether a link is a vxlan device with this VNI, UDP port and source address.
func hasSettings(link netlink.Link, vni uint32, port int, source net.IP) bool {
	v, isVxlan := link.(*netlink.Vxlan)
	if !isVxlan {
		return false
	}
	return v.VxlanId == int(vni) && v.Port == port && v.SrcAddr.Equal(source)
}

// plug makes a vxlan device a port of the bridge that neither floods nor learns.
// It writes only settings that differ: the kernel announces every write, even one
// that changes nothing, and Run would react to its own announcement for ever.
func plug(k *netlink.Handle, vxlan, bridge netlink.Link) error {
	if vxlan.Attrs().MasterIndex != bridge.Attrs().Index {
		if err := k.LinkSetMaster(vxlan, bridge); err != nil {
			return err
		}
	}
	var all []error
	is, err := k.LinkGetProtinfo(vxlan)
	if err != nil { // unknown: write all of them
		is = netlink.Protinfo{Learning: true, Flood: true}
	}
	if is.Learning {
		all = append(all, k.LinkSetLearning(vxlan, false))
	}
	if is.Flood {
		all = append(all, k.LinkSetFlood(vxlan, false))
	}
	if !is.NeighSuppress {
		all = append(all, k.LinkSetBrNeighSuppress(vxlan, true))
	}
	if vxlan.Attrs().Flags&net.FlagUp == 0 {
		all = append(all, k.LinkSetUp(vxlan))
	}
	return errors.Join(all...)
}

// readJoined returns a device with the neighbours that the kernel already has, which a previous
// agent process may have added.
func readJoined(k *netlink.Handle, bridge, vxlan netlink.Link) (*joined, error) {
	j := &joined{kernel: k, bridge: bridge.Attrs().Index, vxlan: vxlan.Attrs().Index, entries: map[string]string{}}
	arp, err := k.NeighList(j.bridge, netlink.FAMILY_V4)
	if err != nil {
		return nil, err
	}
	for _, n := range arp {
		if n.State&unix.NUD_PERMANENT != 0 && n.IP.To4() != nil {
			j.entries[n.IP.String()] = "" // with an unknown host, so that setNeighbours adds or removes it
		}
	}
	return j, nil
}

// setNeighbours adds and removes neighbours until the kernel has exactly these.
func (j *joined) setNeighbours(neighbours []*api.Neighbour) error {
	wanted := make(map[string]bool, len(neighbours))
	var all []error
	for _, n := range neighbours {
		wanted[n.Address] = true
		if old, there := j.entries[n.Address]; there && old == n.Host {
			continue
		}
		if err := j.put(n); err != nil {
			all = append(all, fmt.Errorf("cannot add neighbour %s: %w", n.Address, err))
			continue
		}
		j.entries[n.Address] = n.Host
	}
	for address := range j.entries {
		if !wanted[address] {
			j.drop(address)
			delete(j.entries, address)
		}
	}
	return errors.Join(all...)
}

func (j *joined) put(n *api.Neighbour) error {
	ip := net.ParseIP(n.Address).To4()
	if ip == nil {
		return errors.New("not an IPv4 address")
	}
	host, err := parse(n.Host)
	if err != nil {
		return err
	}
	var all []error
	for _, e := range j.neighbour(ip, host) {
		all = append(all, j.kernel.NeighSet(e))
	}
	return errors.Join(all...)
}

// neighbour returns the kernel's entries for a task on another host.
func (j *joined) neighbour(ip, host net.IP) []*netlink.Neigh {
	const bridged, permanent = unix.AF_BRIDGE, unix.NUD_PERMANENT
	mac := api.HardwareAddress(ip)
	return []*netlink.Neigh{
		// Frames for the task leave the bridge through the vxlan device, which sends them to its host.
		{LinkIndex: j.vxlan, Family: bridged, State: unix.NUD_NOARP, Flags: unix.NTF_MASTER, HardwareAddr: mac},
		{LinkIndex: j.vxlan, Family: bridged, State: permanent, Flags: unix.NTF_SELF, HardwareAddr: mac, IP: host},
		// The kernel answers ARP requests of tasks here.
		{LinkIndex: j.bridge, Family: netlink.FAMILY_V4, State: permanent, IP: ip, HardwareAddr: mac},
	}
}

// drop removes a neighbour. Errors mean that an entry is already gone.
func (j *joined) drop(address string) {
	for _, e := range slices.Backward(j.neighbour(net.ParseIP(address).To4(), nil)) {
		_ = j.kernel.NeighDel(e)
	}
}

func remove(k *netlink.Handle, name string) error {
	link, err := k.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return err
	}
	return k.LinkDel(link)
}
