// Package transparent connects to tasks from the addresses of their clients, which takes root. It chooses the source
// address and opens the socket. Package firewall routes the task's replies back to that socket.
package transparent

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// StandIn is the source of connections whose client's address can't be kept. It is the IPv4 dummy address of RFC 7600,
// which is in none of the private ranges that programs trust.
var StandIn = netip.AddrFrom4([4]byte{192, 0, 0, 8})

// Mark is the firewall mark of transparent connections. It avoids the bits of Kubernetes, its plugins and Tailscale.
const Mark = 0x6d

// Bind gives an IPv4 socket a source address that the host doesn't need to have. Connecting chooses the port.
func Bind(fd int, source netip.Addr) error {
	err := errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_TRANSPARENT, 1),
		unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, Mark))
	if err != nil {
		return os.NewSyscallError("setsockopt", err)
	}
	return os.NewSyscallError("bind", unix.Bind(fd, &unix.SockaddrInet4{Addr: source.As4()}))
}

// Dial connects to a task from a source address, or from one of this host if that is invalid.
func Dial(ctx context.Context, network, address string, source netip.Addr) (net.Conn, error) {
	var d net.Dialer
	if source.IsValid() {
		d.Control = func(_, _ string, raw syscall.RawConn) (err error) {
			closed := raw.Control(func(fd uintptr) { err = Bind(int(fd), source) })
			return errors.Join(closed, err)
		}
	}
	return d.DialContext(ctx, network, address)
}

type clientKey struct{}

// WithClient returns a context for connecting to a task on behalf of a client.
func WithClient(ctx context.Context, client netip.Addr) context.Context {
	return context.WithValue(ctx, clientKey{}, client)
}

// Client returns the address that WithClient was given; ok is false if it wasn't called.
func Client(ctx context.Context) (client netip.Addr, ok bool) {
	client, ok = ctx.Value(clientKey{}).(netip.Addr)
	return client, ok
}
