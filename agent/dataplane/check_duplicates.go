package dataplane

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/overlay"
	"orch/engine/api"
)

// arpTimeout is how long the devices on a bridge have to say which addresses they have.
const arpTimeout = 100 * time.Millisecond

// checkDuplicates reports the tasks whose address another device on their bridge has too, such as one that Docker has
// left behind. Clients of such a task then reach either of the two.
func (p *Plane) checkDuplicates(found report) {
	byBridge := map[string][]endpoints.Attachment{}
	for _, a := range p.Attachments() {
		name := overlay.Bridge(a.Network.Vni)
		byBridge[name] = append(byBridge[name], a)
	}
	if len(byBridge) == 0 {
		return
	}
	host, err := readDevices()
	if err != nil {
		return
	}
	for name, tasks := range byBridge {
		bridge := host.named(name)
		if bridge == nil || host.workingPorts(bridge) <= len(tasks) {
			continue // there is no other device
		}
		p.probingARP.Lock()
		replies := countARPReplies(bridge, tasks)
		p.probingARP.Unlock()
		for _, a := range tasks {
			if replies[a.Address] > 1 {
				fault := duplicateFault(a, foreignPorts(host, bridge, tasks))
				found("", api.CheckLinks, cutOff{fault, []string{a.Service}}, "")
			}
		}
	}
}

func duplicateFault(a endpoints.Attachment, suspects []string) string {
	return fmt.Sprintf("another device on %s has the address %s of task %s, and takes some of its traffic: on this "+
		"node, remove the container or network namespace behind it; these devices on the bridge belong to no running "+
		"task, and `ip link set DEVICE down` disconnects one: %s; clients may then take a minute to find the "+
		"task again",
		a.Network.Id, a.Address, a.Task, strings.Join(suspects, ", "))
}

// foreignPorts returns the names of the veths on a bridge that lead to none of some tasks.
func foreignPorts(host devices, bridge *netlink.LinkAttrs, tasks []endpoints.Attachment) (names []string) {
	var own []string
	for _, a := range tasks {
		path := linkPath{Attachment: a}
		path.readInterface(host, bridge)
		own = append(own, path.veth)
	}
	for _, l := range host.links {
		isPort := l.Type() == "veth" && l.Attrs().MasterIndex == bridge.Index
		if isPort && !slices.Contains(own, l.Attrs().Name) {
			names = append(names, l.Attrs().Name)
		}
	}
	return names
}

// The layout of an ARP message for IPv4 over Ethernet (RFC 826).
const (
	arpOperationOffset     = 6
	arpSenderDeviceOffset  = 8
	arpSenderAddressOffset = 14
	arpTargetAddressOffset = 24
	arpSize                = 28

	arpRequest, arpReply = 1, 2
)

// countARPReplies asks once for the address of each task, and returns how many devices have replied, by address.
// Docker derives a hardware address from the IP address, so two devices can't be told apart by their replies.
func countARPReplies(bridge *netlink.LinkAttrs, tasks []endpoints.Attachment) map[string]int {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	socket := os.NewFile(uintptr(fd), "arp")
	defer socket.Close()
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP))
	everyone := &unix.SockaddrLinklayer{
		Protocol: protocol, Ifindex: bridge.Index, Halen: 6, Addr: [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
	}
	if unix.Bind(fd, everyone) != nil || socket.SetDeadline(time.Now().Add(arpTimeout)) != nil {
		return nil
	}
	for _, a := range tasks {
		_ = unix.Sendto(fd, arpProbe(bridge.HardwareAddr, a.Address), 0, everyone) // it then gets no reply
	}
	replies := map[string]int{}
	message := make([]byte, arpSize)
	for {
		n, err := socket.Read(message)
		if err != nil {
			return replies
		}
		// Replies to the host's own requests have its address as their target, and those to a probe have none.
		isForProbe := netip.AddrFrom4([4]byte(message[arpTargetAddressOffset:])).IsUnspecified()
		if n == arpSize && binary.BigEndian.Uint16(message[arpOperationOffset:]) == arpReply && isForProbe {
			replies[netip.AddrFrom4([4]byte(message[arpSenderAddressOffset:])).String()]++
		}
	}
}

// arpProbe returns a request without a sender's IP address, which changes nobody's ARP table (RFC 5227).
func arpProbe(from net.HardwareAddr, address string) []byte {
	message := make([]byte, arpSize)
	binary.BigEndian.PutUint16(message, unix.ARPHRD_ETHER)
	binary.BigEndian.PutUint16(message[2:], unix.ETH_P_IP)
	message[4] = byte(len(from))
	message[5] = net.IPv4len
	binary.BigEndian.PutUint16(message[arpOperationOffset:], arpRequest)
	copy(message[arpSenderDeviceOffset:], from)
	copy(message[arpTargetAddressOffset:], net.ParseIP(address).To4())
	return message
}
