package vip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/mdlayher/netlink"
	"github.com/prometheus/procfs"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// Connection is a TCP connection through a virtual address.
type Connection struct {
	Target string // address of the task that it leads to

	family byte
	// id is the kernel's inet_diag_sockid, see sock_diag(7): two ports, two addresses of 16 bytes, a device and a
	// cookie. The cookie tells the socket from a later one with the same ports.
	id [48]byte
}

// Virtual returns the address that the client has connected to.
func (c Connection) Virtual() string {
	_, to := c.addresses()
	return to.String()
}

// waiting has a bit for each state in which a socket waits for its peer. In the others, the peer has ended its stream.
const waiting = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_SYN_SENT |
	1<<unix.BPF_TCP_FIN_WAIT1 | 1<<unix.BPF_TCP_FIN_WAIT2

// Connections returns those from the calling thread's network namespace to containers.
func Connections(virtuals []*api.Virtual) (all []Connection, err error) {
	// Listing sockets is slow even if there are none, because the kernel searches one table for all namespaces.
	if hasNeverConnected() {
		return nil, nil
	}
	sockets, err := socketsTo(virtuals)
	if errors.Is(err, unix.ENOENT) {
		return nil, fmt.Errorf("the kernel lacks CONFIG_INET_TCP_DIAG: %w", errors.ErrUnsupported)
	}
	if err != nil || len(sockets) == 0 {
		return nil, err
	}
	socket, err := nl.Subscribe(unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	conntrack := &nl.SocketHandle{Socket: socket}
	for _, c := range sockets {
		c.Target, err = c.lookUpTarget(conntrack)
		if errors.Is(err, unix.ENOENT) {
			continue // the kernel no longer tracks the connection
		}
		if err != nil {
			return nil, fmt.Errorf("cannot look up the task of a connection: %w", err)
		}
		all = append(all, c)
	}
	return all, nil
}

// hasNeverConnected reports whether the kernel has counted no outgoing TCP connection in the calling thread's network
// namespace, as in a database or a cache.
func hasNeverConnected() bool {
	thread, err := procfs.NewProc(unix.Gettid())
	if err != nil {
		return false
	}
	counters, err := thread.Snmp()
	return err == nil && counters.ActiveOpens != nil && *counters.ActiveOpens == 0
}

// socketsTo is Connections without their targets.
func socketsTo(virtuals []*api.Virtual) (all []Connection, err error) {
	wanted := map[string]bool{}
	for _, v := range virtuals {
		wanted[v.Address] = len(v.Ports) == 0 // the others lead to processes through the ingress, which ends them
	}
	diag, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer diag.Close()
	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} { // Java, for one, uses IPv6 sockets for IPv4
		c := Connection{family: family}
		found, err := diag.Execute(c.request(unix.SOCK_DIAG_BY_FAMILY, netlink.Dump))
		if err != nil {
			return nil, fmt.Errorf("cannot list connections: %w", err)
		}
		for _, m := range found { // each is an inet_diag_msg
			const idOffset, inodeOffset = 4, 68
			copy(c.id[:], m.Data[idOffset:])
			isOpen := binary.NativeEndian.Uint32(m.Data[inodeOffset:]) != 0
			if _, to := c.addresses(); isOpen && wanted[to.String()] {
				all = append(all, c)
			}
		}
	}
	return all, nil
}

// Reset aborts connections of the calling thread's network namespace, as `ss --kill` does. Their programs get an
// error at once, even if they only wait for data.
func Reset(all []Connection) error {
	diag, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return err
	}
	defer diag.Close()
	for _, c := range all {
		_, err := diag.Execute(c.request(unix.SOCK_DESTROY, netlink.Acknowledge))
		switch {
		case err == nil, errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE):
			continue // it is reset, or was closed in the meantime
		case errors.Is(err, unix.EOPNOTSUPP):
			return fmt.Errorf("the kernel lacks CONFIG_INET_DIAG_DESTROY: %w", errors.ErrUnsupported)
		default:
			return fmt.Errorf("cannot reset a connection: %w", err)
		}
	}
	return nil
}

// request returns an inet_diag_req_v2 for the socket.
func (c Connection) request(kind netlink.HeaderType, flags netlink.HeaderFlags) netlink.Message {
	head := binary.NativeEndian.AppendUint32([]byte{c.family, unix.IPPROTO_TCP, 0, 0}, waiting)
	return netlink.Message{
		Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: slices.Concat(head, c.id[:]),
	}
}

// addresses returns those of the socket, or nil if they aren't IPv4.
func (c Connection) addresses() (from, to net.IP) {
	if c.family == unix.AF_INET {
		return c.id[4:8], c.id[20:24]
	}
	return net.IP(c.id[4:20]).To4(), net.IP(c.id[20:36]).To4()
}

// lookUpTarget returns the source of the replies in the socket's flow. It asks for that one flow, because a list of
// flows takes the kernel a walk through those of all namespaces.
func (c Connection) lookUpTarget(conntrack *nl.SocketHandle) (string, error) {
	from, to := c.addresses()
	tuple := nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_ORIG, nil)
	addresses := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil)
	addresses.AddRtAttr(nl.CTA_IP_V4_SRC, from)
	addresses.AddRtAttr(nl.CTA_IP_V4_DST, to)
	ports := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
	ports.AddRtAttr(nl.CTA_PROTO_NUM, []byte{unix.IPPROTO_TCP})
	ports.AddRtAttr(nl.CTA_PROTO_SRC_PORT, c.id[0:2])
	ports.AddRtAttr(nl.CTA_PROTO_DST_PORT, c.id[2:4])
	// The kernel marks its response as one of several, so only an acknowledgement ends the wait for more.
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_ACK)
	request.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_NETFILTER: conntrack}
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_INET})
	request.AddData(tuple)
	flows, err := request.Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil {
		return "", err
	}
	if len(flows) == 0 {
		return "", unix.ENOENT
	}
	value := flows[0][nl.SizeofNfgenmsg:]
	for _, kind := range []uint16{nl.CTA_TUPLE_REPLY, nl.CTA_TUPLE_IP, nl.CTA_IP_V4_SRC} {
		all, err := netlink.UnmarshalAttributes(value)
		i := slices.IndexFunc(all, func(a netlink.Attribute) bool { return a.Type&^unix.NLA_F_NESTED == kind })
		if i < 0 {
			return "", cmp.Or(err, errors.New("its flow has no address"))
		}
		value = all[i].Data
	}
	return net.IP(value).String(), nil
}
