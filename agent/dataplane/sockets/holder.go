package sockets

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// Holder returns the process that keeps this one from listening on a port, as "nginx (pid 12)", or "" if it can't be
// determined. network is tcp or udp, and an empty hostIP stands for all addresses. It reads /proc/net (see proc(5)) and
// the open files of all processes.
func Holder(network, hostIP string, port uint32) string {
	own, _ := netip.ParseAddr(hostIP)
	wanted := map[string]bool{}
	for _, table := range []string{network, network + "6"} {
		f, err := os.Open("/proc/self/net/" + table)
		if err != nil {
			continue // this host has no such sockets
		}
		for lines := bufio.NewScanner(f); lines.Scan(); {
			// 0: 0100007F:1F90 00000000:0000 0A … the local address is the second field, the inode the tenth.
			fields := strings.Fields(lines.Text())
			const stateListen = "0A" // UDP has no such state: any socket holds its port
			if len(fields) <= 9 {
				continue
			}
			if network != "udp" && fields[3] != stateListen {
				continue
			}
			if ip, has := strings.CutSuffix(fields[1], fmt.Sprintf(":%04X", port)); has && overlap(own, procAddr(ip)) {
				wanted["socket:["+fields[9]+"]"] = true
			}
		}
		f.Close()
	}
	if len(wanted) == 0 {
		return ""
	}
	open, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, path := range open {
		if to, err := os.Readlink(path); err == nil && wanted[to] {
			process := filepath.Dir(filepath.Dir(path))
			name, _ := os.ReadFile(process + "/comm")
			line, _ := os.ReadFile(process + "/cmdline")
			program := programName(strings.TrimSpace(string(name)), strings.Split(string(line), "\x00"))
			return fmt.Sprintf("%s (pid %s)", program, filepath.Base(process))
		}
	}
	return ""
}

// procAddr reads an address in /proc/net, which consists of 32-bit words in the host's byte order.
func procAddr(text string) netip.Addr {
	b, _ := hex.DecodeString(text)
	for i := 0; i+4 <= len(b); i += 4 {
		binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
	}
	ip, _ := netip.AddrFromSlice(b)
	return ip.Unmap()
}

// overlap reports whether two sockets can't have the same port on these addresses.
func overlap(a, b netip.Addr) bool {
	eitherIsWildcard := !a.IsValid() || a.IsUnspecified() || b.IsUnspecified()
	return eitherIsWildcard || a.Unmap() == b
}

// programName returns what operators call a process. The kernel's name for it is cut after 15 bytes, and is "exe" for
// the children of orch, whose first argument is their kind.
func programName(name string, args []string) string {
	program := filepath.Base(args[0])
	switch {
	case name == "exe" && len(args) > 1 && strings.HasPrefix(args[1], "orch-"):
		return args[1]
	case name == "exe", len(name) == 15 && strings.HasPrefix(program, name):
		return program
	}
	return name
}

// InUse returns " by " and the process that holds a port, with advice where that helps, or "" if it isn't known.
func InUse(network, hostIP string, port uint32) string {
	switch who := Holder(network, hostIP, port); {
	case who == "":
		return ""
	case strings.HasPrefix(who, "systemd-resolved "):
		return " by " + who + " (publish the port on one address, or set DNSStubListener=no in resolved.conf)"
	default:
		return " by " + who
	}
}
