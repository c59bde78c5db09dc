package firewall

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unsafe"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// nftRevision returns the generation of the nftables ruleset, which each change raises, or "" if iptables-nft lacks
// the table.
func nftRevision(table string) (string, error) {
	c, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if errors.Is(err, unix.EPROTONOSUPPORT) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer c.Close()
	const headerSize = 4 // struct nfgenmsg
	replies, err := c.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request},
		Data:   make([]byte, headerSize),
	})
	if errors.Is(err, unix.EINVAL) {
		return "", nil // the kernel has no nftables
	}
	if err != nil {
		return "", err
	}
	tables, err := new(nftables.Conn).ListTablesOfFamily(nftables.TableFamilyIPv4)
	if err != nil || !slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == table }) {
		return "", err
	}
	for _, reply := range replies {
		attributes, err := netlink.UnmarshalAttributes(reply.Data[min(headerSize, len(reply.Data)):])
		if err != nil {
			return "", err
		}
		for _, a := range attributes {
			if a.Type == unix.NFTA_GEN_ID {
				return fmt.Sprintf("%x", a.Data), nil
			}
		}
	}
	return "", errors.New("the kernel did not report the generation of its ruleset")
}

// hasLegacyTable reports whether iptables-legacy has a table. Any other question about it would create it.
func hasLegacyTable(name string) bool {
	tables, _ := os.ReadFile("/proc/thread-self/net/ip_tables_names") // missing without the module
	return slices.Contains(strings.Fields(string(tables)), name)
}

// legacyRevision returns the number, size and offsets of the rules in a table of iptables-legacy, which has
// no generation, or "" if there is no such table.
func legacyRevision(table string) (string, error) {
	if !hasLegacyTable(table) {
		return "", nil
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return "", err
	}
	defer unix.Close(fd)
	const getInfo = 64 // IPT_SO_GET_INFO in linux/netfilter_ipv4/ip_tables.h
	var info struct {  // struct ipt_getinfo
		name   [32]byte
		layout [13]uint32
	}
	copy(info.name[:], table)
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_IP, getInfo,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return "", errno
	}
	return fmt.Sprint(info.layout), nil
}
