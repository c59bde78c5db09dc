package usage

import (
	"bufio"
	"os"
	"strconv"
	"strings"
	"time"

	"orch/engine/api"
)

// An outgoing TCP connection needs a local port that no other connection to the same destination has. So the ports run
// out for one destination at a time, and only the table of all connections shows which.

const (
	// minSockets is how many TCP sockets a network namespace needs before its range of ports is read.
	minSockets = 16
	// scanPause is the pause after the table was read in vain, as it always is on a server with many clients.
	scanPause = time.Minute
	// maxScanned is how many lines of a table are read at most.
	maxScanned = 200_000
)

// portScan is when the connections of a network namespace may be read again.
type portScan struct{ notBefore time.Time }

// portSettings belong to a network namespace (the kernel's Documentation/networking/ip-sysctl.rst).
type portSettings struct {
	first, last uint64 // ip_local_port_range
	reuse       string // tcp_tw_reuse
}

func (s portSettings) count() uint64 { return s.last - s.first + 1 }

// readPorts returns the gauge for the local ports in the network namespace of the process with a folder in /proc.
func (l *Limits) readPorts(folder string, scan *portScan, now time.Time) []Gauge {
	if now.Before(scan.notBefore) {
		return nil
	}
	sockets := l.countSockets(folder)
	if sockets < minSockets {
		return nil
	}
	settings, err := l.portSettingsOf(folder)
	if err != nil || !isHigh(sockets, settings.count()) {
		return nil
	}
	all := appendIfHigh(nil, busiestDestination(folder, settings))
	if len(all) == 0 {
		scan.notBefore = now.Add(scanPause)
	}
	return all
}

// countSockets returns the number of TCP sockets, including closed ones that still hold their port.
func (l *Limits) countSockets(folder string) (n uint64) {
	for _, file := range []string{"/net/sockstat", "/net/sockstat6"} {
		text, _ := readFile(folder+file, l.buf)         // the process may have ended, or IPv6 may be off
		for line := range strings.Lines(string(text)) { // "TCP: inuse 5 orphan 0 tw 2 alloc 9 mem 1"
			if !strings.HasPrefix(line, "TCP") {
				continue
			}
			_, closed, _ := strings.Cut(line, " tw ")
			_, open, _ := strings.Cut(line, " inuse ")
			n += firstNumber([]byte(open), "") + firstNumber([]byte(closed), "")
		}
	}
	return n
}

// portSettingsOf reads the settings inside the namespace, because /proc/sys/net only shows its reader's settings.
func (l *Limits) portSettingsOf(folder string) (s portSettings, err error) {
	read := func() error {
		ports := l.numbers("/sys/net/ipv4/ip_local_port_range")
		if len(ports) != 2 {
			return errMissing
		}
		s.first = ports[0]
		s.last = ports[1]
		text, _ := readFile(l.Reader.path+"/sys/net/ipv4/tcp_tw_reuse", l.buf) // without it, no port is reused
		s.reuse = firstWord(text, "")
		return nil
	}
	if folder == l.ownFolder() {
		err = read()
	} else {
		err = l.InNamespace(folder+"/ns/net", read)
	}
	return s, err
}

// busiestDestination returns the gauge for the destination whose connections hold the most local ports.
func busiestDestination(folder string, s portSettings) Gauge {
	type pair struct{ from, to string } // the local address without its port, and the remote one with it
	held := map[pair]uint64{}
	for _, table := range []string{"/net/tcp", "/net/tcp6"} {
		f, err := os.Open(folder + table)
		if err != nil {
			continue
		}
		lines := bufio.NewScanner(f)
		for n := 0; n < maxScanned && lines.Scan(); n++ { // "0: 0100007F:8F90 0100007F:1F90 01 ..."
			words := strings.Fields(lines.Text())
			if len(words) < 4 {
				continue
			}
			from, port, _ := strings.Cut(words[1], ":")
			if s.isHeld(port, words[2], words[3]) {
				held[pair{from, words[2]}]++
			}
		}
		f.Close()
	}
	g := Gauge{Resource: api.LimitLocalPorts, Max: s.count()}
	for p, n := range held {
		if n > g.Used {
			g.Used = n
			g.Of = socketAddress(p.to).String()
		}
	}
	return g
}

// isHeld reports whether a socket keeps a port of the range from other connections. The arguments are from its line.
func (s portSettings) isHeld(localPort, remote, state string) bool {
	const stateTimeWait, stateListen = "06", "0A"
	port, err := strconv.ParseUint(localPort, 16, 16)
	isInRange := err == nil && s.first <= port && port <= s.last
	if !isInRange || state == stateListen {
		return false
	}
	if state != stateTimeWait {
		return true
	}
	const reuseAlways, reuseOnLoopback = "1", "2"
	isReused := s.reuse == reuseAlways || (s.reuse == reuseOnLoopback && socketAddress(remote).Addr().IsLoopback())
	return !isReused
}
