package usage

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"orch/agent/task"
)

// Condition is what the kernel has done to the processes of a task.
type Condition struct {
	Killed  uint64 // how many it has killed for lack of memory
	Refused uint64 // how many could not start because of the limit on their number
	Paused  bool   // their cgroup is frozen, or a signal has stopped the first one
}

// Conditions reads the conditions of tasks. It remembers their cgroups, as finding those takes as long as all the
// rest. Only one goroutine may use it.
type Conditions struct {
	Reader *Reader
	groups map[task.Processes]*group
}

// Read returns the conditions of tasks, given by id with the processes of their parts. The counters come from cgroups,
// so a task without one has none.
func (all *Conditions) Read(tasks map[string][]task.Processes) map[string]Condition {
	known := all.groups
	all.groups = make(map[task.Processes]*group, len(known))
	buf := make([]byte, bufferSize)
	conditions := make(map[string]Condition, len(tasks))
	for id, parts := range tasks {
		conditions[id] = all.readTask(parts, known, buf)
	}
	return conditions
}

func (all *Conditions) readTask(parts []task.Processes, known map[task.Processes]*group, buf []byte) (c Condition) {
	r := all.Reader
	for _, p := range parts {
		g := known[p]
		if g == nil {
			var isHere bool
			g, isHere = r.locate(p)
			if !isHere {
				continue
			}
		}
		all.groups[p] = g
		if r.isStopped(p.PID, buf) {
			c.Paused = true
		}
		if g == nil {
			continue
		}
		// A file that can't be read counts nothing: its controller may be missing.
		text, _ := g.read(buf, "memory.events", "memory", "memory.oom_control")
		killed, _ := field(text, "oom_kill")
		text, _ = g.read(buf, "pids.events", "pids", "pids.events")
		refused, _ := field(text, "max")
		text, _ = g.read(buf, "cgroup.events", "freezer", "freezer.state")
		c.Killed += killed
		c.Refused += refused
		c.Paused = c.Paused || bytes.Contains(text, []byte("frozen 1")) || bytes.Contains(text, []byte("FROZEN"))
	}
	return c
}

// isStopped reports whether a signal has stopped a process.
func (r *Reader) isStopped(pid int, buf []byte) bool {
	stat, _ := readFile(r.path+"/"+strconv.Itoa(pid)+"/stat", buf) // "7 (name) T 1 ..."
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:]           // the name may contain parentheses, too
	return bytes.HasPrefix(afterName, []byte(" T"))
}

// dockerResolver is where Docker's DNS server listens in the network namespace of each container.
var dockerResolver = netip.MustParseAddr("127.0.0.11")

// Listening returns the TCP addresses on which the parts of a task listen, sorted. isKnown is false if its processes
// aren't on this host.
func (r *Reader) Listening(parts []task.Processes) (all []netip.AddrPort, isKnown bool) {
	reading := &reading{Reader: r, children: sync.OnceValue(r.children)}
	for _, p := range parts {
		if _, isHere := r.locate(p); !isHere {
			continue
		}
		var files []string // the namespace of the host also has the sockets of other programs
		if !p.Network {
			for _, s := range reading.processes(p) {
				if proc, err := r.proc.Proc(s.PID); err == nil {
					targets, _ := proc.FileDescriptorTargets()
					files = append(files, targets...)
				}
			}
		}
		for inode, at := range r.Listeners(p) {
			isInOwnNamespace := p.Network && at.Addr() != dockerResolver
			if isInOwnNamespace || slices.Contains(files, "socket:["+inode+"]") {
				all = append(all, at)
			}
		}
		isKnown = true
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all), isKnown
}

// HasClients reports whether a container listens on its network, and has accepted a connection since its start. In the
// host's network namespace, the kernel's count would include other programs.
func (r *Reader) HasClients(parts []task.Processes) bool {
	if len(parts) == 0 || !parts[0].Network {
		return false
	}
	listening, _ := r.Listening(parts)
	if !slices.ContainsFunc(listening, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() }) {
		return false
	}
	proc, err := r.proc.Proc(parts[0].PID)
	if err != nil {
		return false
	}
	counts, err := proc.Snmp()
	return err == nil && counts.PassiveOpens != nil && *counts.PassiveOpens > 0
}

// Listeners returns the listening TCP sockets in the network namespace of processes, by inode.
func (r *Reader) Listeners(p task.Processes) map[string]netip.AddrPort {
	all := map[string]netip.AddrPort{}
	for _, table := range []string{"tcp", "tcp6"} {
		f, err := os.Open(r.path + "/" + strconv.Itoa(p.PID) + "/net/" + table)
		if err != nil {
			continue
		}
		lines := bufio.NewScanner(f)
		lines.Scan()       // skips the header
		for lines.Scan() { // "0: 0100007F:1F90 00000000:0000 0A 0:0 0:0 0 0 0 12345 ..."
			const stateListen = "0A"
			words := strings.Fields(lines.Text())
			if len(words) < 10 || words[3] != stateListen {
				break // the connections follow the listeners, and there may be very many
			}
			all[words[9]] = socketAddress(words[1])
		}
		f.Close()
	}
	return all
}

// socketAddress parses an address of /proc/net/tcp, whose words of 32 bits are in the byte order of the host.
func socketAddress(text string) netip.AddrPort {
	host, port, _ := strings.Cut(text, ":")
	b, _ := hex.DecodeString(host)
	for word := range slices.Chunk(b[:len(b)/4*4], 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	address, _ := netip.AddrFromSlice(b)
	n, _ := strconv.ParseUint(port, 16, 16)
	return netip.AddrPortFrom(address.Unmap(), uint16(n))
}
