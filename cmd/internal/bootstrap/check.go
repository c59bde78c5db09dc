package bootstrap

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/internal/shellwords"
)

// Finding is something about a host that an operator should know.
type Finding struct {
	Host  *Host
	Error bool // the host can't become a node like this; else a warning
	Text  string
	Fix   string // what to do about it; may be empty
	// Commands are shell commands that fix it, for root on the host.
	Commands []string
}

const (
	maxSkew   = 30 * time.Second
	minDisk   = 1 << 30
	minMemory = 256 << 20
)

// check returns the findings about all hosts, in their order. cluster is the id
// of the one that they are in or will join; empty: a new one.
func check(all []*HostState, o *Options, cluster string) []Finding {
	c := &checks{o: o, cluster: cluster, all: all}
	// Each skew is measured against this machine's clock. Subtracting the median compares the hosts with each other, so
	// that a wrong clock here doesn't fail them all.
	skew := medianSkew(all)
	for _, s := range all {
		c.current = s
		if s.Err != nil {
			text, fix, _ := strings.Cut(s.Err.Error(), "\n  ")
			c.fail(text, fix)
			continue
		}
		c.host(s)
		c.clock(s.Facts.Skew - skew)
		c.unique(s)
		c.chosenAddress(s)
		c.paths(s)
		c.firewall(s)
	}
	return c.findings
}

type checks struct {
	o        *Options
	cluster  string
	all      []*HostState
	current  *HostState // the one that findings are about
	findings []Finding
}

func (c *checks) fail(text, fix string) { c.add(true, text, fix) }
func (c *checks) warn(text, fix string) { c.add(false, text, fix) }

func (c *checks) add(isError bool, text, fix string) {
	c.findings = append(c.findings, Finding{Host: c.current.Host, Error: isError, Text: text, Fix: fix})
}

// host checks a host by itself.
func (c *checks) host(s *HostState) {
	f, o := s.Facts, c.o
	switch {
	case f.OS != "linux":
		c.fail("it runs "+f.OS, "orch's hosts run Linux")
		return
	case o.Binaries[f.Arch] == nil:
		c.fail(o.noBinary(f.Arch))
	}
	if f.Lock != "" {
		c.fail("it is locked by "+f.Lock, "wait for that run; if it is dead: rm -r "+shellwords.Quote(o.lock()))
	}
	if id := f.clusterID(); id != "" && id != c.cluster {
		c.fail(fmt.Sprintf("it is already in another cluster, %q", f.clusterName()),
			"remove it from there: orch bootstrap --reset with an inventory of this host alone")
	} else if s.Role == api.RoleEngine {
		c.enginePort(f)
	}
	c.docker(f)
	c.restic(f)
	if f.IsDiskUnknown {
		c.fail("cannot tell how much space is free for "+o.DataDir+", because df fails or hangs",
			"run df there, and repair or unmount the disk or network mount that it stops at")
	} else if f.Disk < minDisk {
		c.fail(fmt.Sprintf("only %d MiB are free for %s", f.Disk>>20, o.DataDir),
			"free 1 GiB, or choose another disk with --data-dir")
	}
	if f.Memory < minMemory {
		c.warn(fmt.Sprintf("it has %d MiB of memory", f.Memory>>20), "orch itself takes about 60 MiB")
	}
	if f.Cgroup == none {
		c.warn("it has no cgroups", "limits of tasks that run as processes can't be enforced")
	}
	if f.Init == none {
		c.warn("nothing on it starts programs at boot (systemd, init.d, cron)",
			"after a reboot: "+o.supervisor()+" start")
	}
	if !slices.Contains(f.Helpers, "sha256sum") {
		c.fail("it has no sha256sum", "install coreutils")
	}
}

// clock checks how far a host's clock is ahead of the median of all hosts.
func (c *checks) clock(ahead time.Duration) {
	if ahead.Abs() <= maxSkew {
		return
	}
	direction := "behind"
	if ahead > 0 {
		direction = "ahead of"
	}
	c.fail(fmt.Sprintf("its clock is %s %s the others", ahead.Abs().Round(time.Second), direction),
		"synchronize it with chrony, ntpd or systemd-timesyncd")
}

// enginePort checks that the engine's port is free, unless the host's own daemon may be what listens there.
func (c *checks) enginePort(f *Facts) {
	hasDaemon := f.isDaemonUp() || f.Process != nil
	if !f.PortTaken || hasDaemon {
		return
	}
	if f.Elsewhere != "" {
		c.fail(fmt.Sprintf("port %d is taken, probably by the orch in %s", c.o.Port, f.Elsewhere), "")
		return
	}
	c.fail(fmt.Sprintf("port %d is taken, and not by orch", c.o.Port),
		"stop that program, or choose another port with --port; if orch was only just starting or stopping, try again")
}

// docker checks that Docker answers on a host, or that --install-docker can make it.
func (c *checks) docker(f *Facts) {
	const processesOnly = `only tasks with runtime="process" can run there; `
	if f.Docker != "" {
		return // it has responded with its version
	}
	o := c.o
	silent := "Docker does not answer" + colon(f.DockerError)
	switch {
	case f.DockerInstalled == dockerPodman:
		c.add(o.InstallDocker || o.RequireDocker, "its docker command is Podman, not Docker Engine",
			processesOnly+"remove the package podman-docker, then use --install-docker")
	case o.InstallDocker && (f.Packages != "" || f.DockerInstalled == dockerEngine):
		return // the plan installs or starts it
	case o.InstallDocker:
		c.fail("Docker is missing, and so is a known package manager", "install Docker by hand")
	case o.RequireDocker:
		c.fail(silent, "install or start it, or use --install-docker")
	case f.DockerInstalled == dockerEngine:
		c.warn(silent, processesOnly+"--install-docker starts it")
	default:
		c.warn(silent, processesOnly+"--install-docker installs it")
	}
}

// colon returns ": " and a text, or "" if that is empty.
func colon(text string) string {
	if text == "" {
		return ""
	}
	return ": " + text
}

// unique checks that a host has a name and an address, and shares neither.
func (c *checks) unique(s *HostState) {
	if s.Name == "" {
		c.fail(fmt.Sprintf("its host name %q is not valid for a node", s.Facts.Hostname), "add name= to its line")
	}
	if s.address() == "" {
		c.fail("its address for other hosts is unknown", "add addr= to its line")
	} else if isLoopback(s.address()) && len(c.all) > 1 {
		c.fail("other hosts can't reach it at "+s.address(),
			"add addr= to its line, with an address that the other hosts reach")
	}
	for _, other := range c.all {
		if other != s && other.Facts != nil && c.reportClash(s, other) {
			return // one finding is enough, however many hosts are alike
		}
	}
}

// reportClash adds a finding if two hosts share an address, a name or a machine id, and returns whether they do.
func (c *checks) reportClash(s, other *HostState) bool {
	switch {
	case s.address() != "" && s.address() == other.address():
		c.fail(fmt.Sprintf("it has the address of %s (%s), %s", other, other.Source, s.address()),
			"is it the same host twice? If not, add addr= to its line")
	case s.Name != "" && s.Name == other.Name:
		c.fail(fmt.Sprintf("two hosts are called %q: %s and %s", s.Name, s.Source, other.Source),
			"add name= to their lines")
	case s.Facts.Machine != "" && s.Facts.Machine == other.Facts.Machine:
		c.warn("it has the machine id of "+other.String(),
			"a copied disk? rm /etc/machine-id; systemd-machine-id-setup")
	default:
		return false
	}
	return true
}

// chosenAddress warns of an addr= that has no effect, or that no other host can try.
func (c *checks) chosenAddress(s *HostState) {
	if s.Addr == "" {
		return
	}
	current := s.Facts.nodeAddress()
	if current != "" && current != s.Addr {
		c.warn(fmt.Sprintf("its node has the address %s, which addr=%s doesn't change", current, s.Addr),
			"as root there: orch cluster advertise "+shellwords.Quote(s.Addr))
		return
	}
	// With several hosts, a mistyped address shows when the others try to reach it.
	isNewAndAlone := s.Facts.clusterID() == "" && len(c.all) == 1
	isOwnAddress := isLoopback(s.Addr) || slices.Contains(s.Facts.Addresses, s.Addr)
	if isNewAndAlone && !isOwnAddress {
		c.warn(fmt.Sprintf("addr=%s is none of its own addresses (%s)", s.Addr, strings.Join(s.Facts.Addresses, ", ")),
			"correct it, unless it is a name or a NAT's address at which the host reaches itself")
	}
}

// paths checks that a host reaches the ports of others.
func (c *checks) paths(s *HostState) {
	for _, e := range endpointsFrom(s, c.all, c.o) {
		result := s.Facts.Paths[e.String()]
		if result == "" || result == pathOK {
			continue
		}
		at := e.address()
		switch {
		case !isBlocked(result): // the test was inconclusive, which only matters for a port that the cluster needs
			if e.isEnginePort() {
				c.warn(fmt.Sprintf("cannot check whether it reaches engine %s at %s (no python3 or perl)",
					e.host, at), "")
			}
		case e.isEnginePort():
			c.fail(fmt.Sprintf("it does not reach engine %s at %s: %s", e.host, at, result),
				"open the port in firewalls and security groups, or set addr= to another address of "+e.host.String())
		default:
			protocol := strings.ToUpper(e.protocol)
			c.warn(fmt.Sprintf("it does not reach %s at %s %s: %s; %s", e.host, protocol, at, result, e.use),
				fmt.Sprintf("allow %s to port %d in firewalls and security groups, unless %s is behind NAT",
					protocol, e.port, e.host))
		}
	}
}

// medianSkew returns the median skew of the hosts' clocks.
func medianSkew(all []*HostState) time.Duration {
	var skews []time.Duration
	for _, s := range all {
		if s.Facts != nil {
			skews = append(skews, s.Facts.Skew)
		}
	}
	if len(skews) == 0 {
		return 0
	}
	slices.Sort(skews)
	return skews[(len(skews)-1)/2]
}
