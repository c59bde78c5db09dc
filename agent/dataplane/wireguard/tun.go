package wireguard

import (
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/tun"
)

const tunFile = "/dev/net/tun"

// createTUN creates a tun device that lasts until it is closed. Unlike one from tun.CreateTUN, it doesn't wake the
// process every second to see whether the link is up. Mesh.setUpLink keeps the link up, and its MTU constant.
func createTUN(name string) (tun.Device, error) {
	fd, err := unix.Open(tunFile, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", tunFile, err)
	}
	if err := attachLink(fd, name); err != nil {
		unix.Close(fd)
		return nil, err
	}
	device, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
	return device, err
}

// attachLink creates the link whose packets pass through fd, an open tunFile.
func attachLink(fd int, name string) error {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	// With IFF_VNET_HDR, WireGuard reads and writes many segments of a stream at once.
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return err
	}
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	return netlink.LinkSetMTU(link, MTU)
}
