package sockets

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// bound identifies a listening socket by what it is bound to.
type bound struct {
	udp bool
	at  netip.AddrPort // any unspecified address is the zero Addr
}

func newBound(udp bool, ip netip.Addr, port uint16) bound {
	ip = ip.Unmap()
	if ip.IsUnspecified() {
		ip = netip.Addr{}
	}
	return bound{udp, netip.AddrPortFrom(ip, port)}
}

// boundTo returns what a socket for an address is bound to; network and address are those of Listen.
func boundTo(network, address string) bound {
	host, text, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	port, _ := strconv.ParseUint(text, 10, 16)
	return newBound(strings.HasPrefix(network, "udp"), ip, uint16(port))
}

// Copy copies the listening sockets of a process that can't Give them as it hangs. It requires
// the permission to trace that process, see pidfd_getfd(2).
func (s *Set) Copy(pid int) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copied == nil {
		s.copied = map[bound]*os.File{}
	}
	for _, file := range files {
		if to, _ := os.Readlink(dir + "/" + file.Name()); !strings.HasPrefix(to, "socket:") {
			continue
		}
		n, err := strconv.Atoi(file.Name())
		if err != nil {
			continue
		}
		fd, err := unix.PidfdGetfd(process, n, 0)
		if errors.Is(err, unix.EBADF) {
			continue // closed in the meantime
		}
		if err != nil {
			return err
		}
		b, listens := listener(fd)
		if !listens || s.copied[b] != nil {
			unix.Close(fd)
			continue
		}
		s.copied[b] = os.NewFile(uintptr(fd), "copied")
	}
	return nil
}

// listener returns what a socket is bound to; listens is false if it doesn't take connections or datagrams of anybody.
func listener(fd int) (b bound, listens bool) {
	kind, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return b, false
	}
	udp := kind == unix.SOCK_DGRAM
	if udp {
		_, err := unix.Getpeername(fd)
		listens = err != nil
	} else {
		accepts, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		listens = accepts == 1
	}
	at, err := unix.Getsockname(fd)
	if err != nil {
		return b, false
	}
	switch a := at.(type) {
	case *unix.SockaddrInet4:
		return newBound(udp, netip.AddrFrom4(a.Addr), uint16(a.Port)), listens
	case *unix.SockaddrInet6:
		return newBound(udp, netip.AddrFrom16(a.Addr), uint16(a.Port)), listens
	}
	return b, false
}

// Owner returns the id of the process that listens at the other end of a connection to a Unix socket.
func Owner(c *net.UnixConn) (pid int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var who *unix.Ucred
	var failed error
	err = raw.Control(func(fd uintptr) {
		who, failed = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err = errors.Join(err, failed); err != nil {
		return 0, err
	}
	return int(who.Pid), nil
}
