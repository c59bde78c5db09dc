package pump

import (
	"encoding/binary"
	"net/netip"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// No socket here blocks, so the frequent system calls are raw: they don't tell Go's scheduler, which would
// hand the loop's processor to another thread whenever the kernel runs the peer that a call has woken. Telling it would
// also wake the runtime's monitor thread, which then runs every 20 µs for a while.

// readyEvents returns the events of an epoll instance in space, without waiting for any.
func readyEvents(epoll int, space []unix.EpollEvent) []unix.EpollEvent {
	for {
		n, _, no := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT,
			uintptr(epoll), uintptr(unsafe.Pointer(unsafe.SliceData(space))), uintptr(len(space)), 0, 0, 0)
		if no == 0 {
			return space[:n]
		}
		if no != unix.EINTR {
			panic(os.NewSyscallError("epoll_pwait", no)) // only for invalid arguments
		}
	}
}

// ringBell makes an eventfd readable. That only fails if its counter overflows, see eventfd(2).
func ringBell(fd int) {
	count := uint64(1)
	_, _, _ = unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&count)), unsafe.Sizeof(count))
}

// resetBell undoes all calls of ringBell.
func resetBell(fd int) {
	var count uint64
	_, _, _ = unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&count)), unsafe.Sizeof(count))
}

func receive(fd int, into []byte) (int, error) { return transfer(unix.SYS_RECVFROM, fd, into, 0) }

func send(fd int, data []byte, flags int) (int, error) {
	return transfer(unix.SYS_SENDTO, fd, data, flags|unix.MSG_NOSIGNAL)
}

func transfer(call uintptr, fd int, b []byte, flags int) (int, error) {
	for {
		n, _, no := unix.RawSyscall6(
			call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), uintptr(flags), 0, 0)
		if no == 0 {
			return int(n), nil
		}
		if no != unix.EINTR {
			return 0, no
		}
	}
}

// unlessBusy returns nil for the errors that only say to try again, and any other as it is.
func unlessBusy(err error) error {
	if err == unix.EAGAIN || err == unix.EINTR {
		return nil
	}
	return err
}

func accept(listener int) (fd int, from netip.AddrPort, err error) {
	var address unix.RawSockaddrInet6
	size := uint32(unix.SizeofSockaddrInet6)
	n, _, no := unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(listener), uintptr(unsafe.Pointer(&address)),
		uintptr(unsafe.Pointer(&size)), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0)
	if no != 0 {
		return 0, from, no
	}
	return int(n), addrPort(&address), nil
}

// localAddress returns the zero value if there is none.
func localAddress(fd int) netip.AddrPort {
	var address unix.RawSockaddrInet6
	size := uint32(unix.SizeofSockaddrInet6)
	_, _, _ = unix.RawSyscall(
		unix.SYS_GETSOCKNAME, uintptr(fd), uintptr(unsafe.Pointer(&address)), uintptr(unsafe.Pointer(&size)))
	return addrPort(&address)
}

// addrPort reads an address of either family, see ip(7) and ipv6(7).
func addrPort(a *unix.RawSockaddrInet6) netip.AddrPort {
	port := binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(&a.Port))[:])
	switch a.Family {
	case unix.AF_INET:
		return netip.AddrPortFrom(netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(a)).Addr), port)
	case unix.AF_INET6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), port)
	}
	return netip.AddrPort{}
}

func newSocket(to netip.Addr) (int, error) {
	family := unix.AF_INET6
	if to.Is4() {
		family = unix.AF_INET
	}
	return unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
}

// connect starts to connect a socket.
func connect(fd int, to netip.AddrPort) error {
	address := unix.RawSockaddrInet6{Family: unix.AF_INET6, Addr: to.Addr().As16()}
	if to.Addr().Is4() { // the smaller struct fits into the larger one, and both have the port in the same place
		*(*unix.RawSockaddrInet4)(unsafe.Pointer(&address)) = unix.RawSockaddrInet4{
			Family: unix.AF_INET, Addr: to.Addr().As4(),
		}
	}
	binary.BigEndian.PutUint16((*[2]byte)(unsafe.Pointer(&address.Port))[:], to.Port())
	_, _, no := unix.RawSyscall(
		unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&address)), unsafe.Sizeof(address))
	if no != 0 && no != unix.EINPROGRESS && no != unix.EINTR {
		return no
	}
	return nil
}

// setOption ignores errors, as package net does for these options: a connection works without them.
func setOption(fd, level, name int, value int32) {
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT,
		uintptr(fd), uintptr(level), uintptr(name), uintptr(unsafe.Pointer(&value)), unsafe.Sizeof(value), 0)
}

// keepAlives turn on keep-alives with the defaults of net.KeepAliveConfig.
var keepAlives = []option{
	{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 15}, {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 15},
	{unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 9}, {unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
}

func keepAlive(fd int) { setOptions(fd, keepAlives) }

// setOptions sets as many options as it can, and reports whether that was all of them.
func setOptions(fd int, all []option) bool {
	ok := true
	for _, o := range all {
		if err := unix.SetsockoptInt(fd, o.level, o.name, o.value); err != nil {
			ok = false
		}
	}
	return ok
}

// shutDown ends the stream to a socket. If that fails, the socket is broken, which reading from it will show.
func shutDown(fd int) { _, _, _ = unix.RawSyscall(unix.SYS_SHUTDOWN, uintptr(fd), unix.SHUT_WR, 0) }

// closeFD closes a descriptor, unless it is -1.
func closeFD(fd int) {
	if fd >= 0 {
		_, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0)
	}
}
