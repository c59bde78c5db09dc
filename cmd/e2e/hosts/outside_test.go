package hosts

import (
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

// addDefaultRoute adds a route to a device whose other end is on the same host, so nothing leaves it.
const addDefaultRoute = `ip link add wan type veth peer name nowhere; ip link set wan up; ip link set nowhere up
	ip route replace default dev wan`

// TestPathToTheOutside breaks the path from the tasks of one node in several ways.
func TestPathToTheOutside(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	h := w.Hosts[1]
	w.Deploy("out", `mode = "global"`)
	w.checkSays(h, true, "outside ok tasks on out/default reach the host of n3")

	const (
		bridge = `$(ip -br link show type bridge | grep -o '^orb[^ ]*')`
		exit   = `$(ip -o route get PEER | sed 's/.* dev \([^ ]*\).*/\1/')`
		nat    = `POSTROUTING -s $(ip -o route show dev ` + bridge + ` | cut -d ' ' -f 1) ! -o ` + bridge +
			` -j MASQUERADE`
	)
	for _, c := range []struct {
		inject, heal, want string
		passes             bool
	}{
		{inject: "sysctl net.ipv4.ip_forward=0", heal: "sysctl net.ipv4.ip_forward=1", want: "IP forwarding is off:"},
		{
			inject: "sysctl net/ipv4/conf/" + exit + "/forwarding=0", want: "IP forwarding is off for",
			heal: "sysctl net/ipv4/conf/" + exit + "/forwarding=1",
		},
		{inject: "iptables -t nat -D " + nat, heal: "iptables -t nat -I " + nat, want: "NAT rule for orb"},
		{
			inject: "iptables -I DOCKER-USER -p tcp -j REJECT", heal: "iptables -D DOCKER-USER 1",
			want: "the iptables rule `-A DOCKER-USER -p tcp -j REJECT",
		},
		{
			inject: "iptables -I DOCKER-USER -d PEER -j DROP", heal: "iptables -D DOCKER-USER 1",
			want: "keeps tasks from the other nodes", passes: true,
		},
		{
			inject: "ip rule add iif " + bridge + " blackhole priority 9", heal: "ip rule del priority 9",
			want: "doesn't route packets from",
		},
		{
			inject: "iptables -t mangle -I FORWARD -p tcp -j DROP", heal: "iptables -t mangle -D FORWARD 1",
			want: "the cause is unknown",
		},
		{
			inject: addDefaultRoute + "; sysctl net.ipv4.conf.wan.forwarding=0", want: "IP forwarding is off for wan",
			heal: "sysctl net.ipv4.conf.wan.forwarding=1",
		},
	} {
		w.shellOn(h, strings.ReplaceAll(c.inject, "PEER", w.Hosts[2].Addr))
		w.checkSays(h, c.passes, c.want)
		w.shellOn(h, strings.ReplaceAll(c.heal, "PEER", w.Hosts[2].Addr))
		w.checkSays(h, true, "reach the host of n3")
	}
}

// TestPathToTheOutsideOfOneNode: a node without a witness reports what is certain.
func TestPathToTheOutsideOfOneNode(t *testing.T) {
	t.Parallel()
	w, h := newSingleNode(t)
	w.Deploy("out", "")
	const healthy = "this host is set up to forward"
	w.checkSays(h, true, healthy)
	w.shellOn(h, "sysctl net.ipv4.ip_forward=0")
	w.Doctor(h).Finds("IP forwarding is off")
	w.shellOn(h, addDefaultRoute)
	w.shellOn(h, "sysctl net.ipv4.ip_forward=1; iptables -I DOCKER-USER -o wan -j DROP")
	w.checkSays(h, false, "the iptables rule `-A DOCKER-USER -o wan -j DROP`")
	w.shellOn(h, "iptables -D DOCKER-USER 1")
	w.checkSays(h, true, healthy)
}

// newSingleNode returns a cluster of one host.
func newSingleNode(t *testing.T) (*world, *testhosts.Host) {
	w := &world{World: e2e.StartHosts(t, 1, testhosts.Options{Docker: true})}
	h := w.Hosts[0]
	w.Orch(h, "cluster", "init", "--advertise", h.Addr)
	return w, h
}

// checkSays waits until the network check of a node passes or fails with a text.
func (w *world) checkSays(h *testhosts.Host, passes bool, want string) {
	w.Helper()
	w.Eventually("the network check says "+want, func() bool {
		out, err := w.Command(h, "network", "check", "--from", h.Name).Output()
		for line := range strings.Lines(string(out)) {
			line = strings.Join(strings.Fields(line), " ")
			if (err == nil) == passes && strings.Contains(line, want) {
				w.Log(line)
				return true
			}
		}
		return false
	})
}
