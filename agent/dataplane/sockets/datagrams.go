package sockets

import (
	"errors"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Datagrams is a UDP socket that answers from the address that a datagram was sent to. By
// default the kernel chooses the source address by the route back, and a client with a
// connected socket never sees an answer from another address.
type Datagrams struct{ *net.UDPConn }

// Answering makes the kernel report the destination address of each datagram on c.
func Answering(c *net.UDPConn) (Datagrams, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return Datagrams{}, err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		// IPv6 sockets receive datagrams of both families.
		failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
		domain, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN)
		if domain == unix.AF_INET6 {
			failed = errors.Join(failed, unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1))
		}
	})
	return Datagrams{c}, errors.Join(err, failed)
}

// ReadFrom reads a datagram into b. from is its source, at the address of this host that it
// was sent to, which is invalid if the kernel didn't report it.
func (d Datagrams) ReadFrom(b []byte) (n int, from netip.AddrPort, at netip.Addr, err error) {
	var info [128]byte // more than both messages need
	n, m, _, from, err := d.ReadMsgUDPAddrPort(b, info[:])
	if err != nil {
		return n, from, at, err
	}
	return n, from, destinationOf(info[:m]), nil
}

// destinationOf returns the destination address from the control messages of a datagram. Datagrams of
// IPv4 have an IP_PKTINFO message on sockets of both families. Of its two addresses the first
// is this host's own even for a broadcast, but missing if the datagram came before Answering.
func destinationOf(info []byte) (at netip.Addr) {
	for len(info) > 0 {
		header, data, rest, err := unix.ParseOneSocketControlMessage(info)
		if err != nil {
			return at
		}
		info = rest
		switch {
		case header.Level == unix.IPPROTO_IP && header.Type == unix.IP_PKTINFO:
			own := netip.AddrFrom4([4]byte(data[4:]))
			destination := netip.AddrFrom4([4]byte(data[8:]))
			if own.IsUnspecified() {
				return destination
			}
			return own
		case header.Level == unix.IPPROTO_IPV6 && header.Type == unix.IPV6_PKTINFO:
			at = netip.AddrFrom16([16]byte(data)) // ipi6_addr
		}
	}
	return at
}

// WriteTo sends a datagram from an address of this host, or from any if that is invalid.
func (d Datagrams) WriteTo(b []byte, to netip.AddrPort, from netip.Addr) error {
	var info []byte
	switch {
	case !from.IsValid() || from.IsMulticast():
		info = nil // the kernel chooses the source
	case from.Unmap().Is4():
		info = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.Unmap().As4()})
	default:
		info = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16()})
	}
	_, _, err := d.WriteMsgUDPAddrPort(b, info, to)
	return err
}
