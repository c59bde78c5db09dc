package hosts

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/dataplane/check* agent/dataplane/volley.go agent/dataplane/firewall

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

	// A task that has left its bridge reaches neither names, nor other tasks, nor the outside. That is one finding.
	w.shellOn(h, "ip link set $(ip -br link show master "+bridge+" type veth | cut -d @ -f 1) nomaster")
	w.checkFindsOnly(h, "has left the bridge")
	w.Orch(h, "service", "restart", "out/web")
	w.checkSays(h, true, "reach the host of n3")

	// orch restores its own routes.
	const mesh = `$(ip -br link | grep -o '^orchw[^ ]*')`
	w.shellOn(h, "ip route flush dev "+mesh)
	w.checkSays(h, true, "bytes arrive unfragmented")

	// Some large packets get lost too, which must not be taken for a small MTU.
	w.shellOn(h, "iptables -I INPUT -p udp --dport 4749 -m statistic --mode random --probability 0.3 -j DROP")
	for range 5 {
		out, _ := w.Command(h, "network", "check", "--from", h.Name).Output() // its text shows that it has failed
		require.Contains(t, string(out), "packets are lost between the two nodes")
		require.NotContains(t, string(out), "MTU")
	}
	w.shellOn(h, "iptables -D INPUT 1")

	// WireGuard pads packets to 16 bytes, so 1,388 is the largest that passes.
	w.shellOn(h, "iptables -t raw -I PREROUTING -p udp --dport 4749 -m length --length 1401:65535 -j DROP")
	const advice = " bytes, so set the MTU of the hosts' links to 1388"
	w.checkSays(h, false, "the largest that arrive have 1328"+advice)          // through the mesh
	w.checkSays(w.Hosts[0], false, "the largest that arrive have 1278"+advice) // between tasks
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

// TestPathToTheOwnHost breaks each link between the tasks of one node and their host, and follows the advice.
func TestPathToTheOwnHost(t *testing.T) {
	t.Parallel()
	w, h := newSingleNode(t)
	w.Deploy("out", "replicas = 2")
	const healthy = "tasks resolve names on out/default"
	w.checkSays(h, true, healthy)

	const names = `bridge=$(ip -br link show type bridge | grep -o '^orb[^ ]*')
		veths=$(ip -br link show master $bridge type veth | cut -d @ -f 1)
		subnet=$(ip -o route show dev $bridge | cut -d ' ' -f 1)
		task=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' $(docker ps -ql))
		`
	for _, c := range []struct{ inject, want string }{
		{"ip address flush dev $bridge", "their bridge has lost its address"},
		{"ip link set $bridge down", "their bridge is down"},
		{"ip route del $subnet", "the route to their bridge is missing"},
		{`ip neighbour replace $task lladdr 02:00:00:00:00:01 dev $bridge nud permanent`, "permanent ARP entry"},
		{`ip link set $(echo "$veths" | head -n 1) nomaster`, "has left the bridge"},
		{`ip link set $(echo "$veths" | tail -n 1) down`, "on the host is down"},
	} {
		w.shellOn(h, names+c.inject)
		remedy := strings.Split(w.checkFindsOnly(h, c.want), "`")[1]
		if args, isOrch := strings.CutPrefix(remedy, "orch "); isOrch {
			w.Orch(h, strings.Fields(args)...)
		} else {
			w.shellOn(h, remedy)
		}
		w.checkSays(h, true, healthy)
	}

	w.shellOn(h, names+`ip link add vpn type veth peer name nowhere; ip link set vpn up; ip link set nowhere up
		ip route add ${subnet%/*}/24 dev vpn`)
	route := strings.Split(w.checkFindsOnly(h, "dev vpn` overlaps their subnet"), "`")[1]
	w.shellOn(h, "ip route del "+route)
	w.checkSays(h, true, healthy)

	w.shellOn(h, names+`ip netns add twin; ip link add vethtwin type veth peer name eth0 netns twin
		ip link set vethtwin master $bridge up; ip -n twin link set eth0 up`)
	w.checkSays(h, true, healthy)
	w.shellOn(h, names+"ip -n twin address add $task/${subnet#*/} dev eth0")
	require.Contains(t, w.checkFindsOnly(h, "another device on out/default has the address"), "one: vethtwin")
	w.shellOn(h, "ip link set vethtwin down")
	w.checkSays(h, true, healthy)

	w.shellOn(h, "iptables -I INPUT -p udp --dport 53 -i orb+ -j DROP")
	w.checkFindsOnly(h, "--dport 53 -j DROP` drops its queries")
	w.shellOn(h, "iptables -D INPUT 1; iptables -t mangle -I INPUT -p udp --dport 53 -i orb+ -j DROP")
	w.checkFindsOnly(h, "the cause is unknown")
	w.shellOn(h, "iptables -t mangle -D INPUT 1")

	w.shellOn(h, names+"ip link del $bridge")
	w.checkFindsOnly(h, "has been deleted: restart Docker")
	e2e.Must(t, h.RestartDocker(t.Context()))
	w.checkSays(h, true, healthy)
}

// TestDivertedPort: a rule drops the clients of a published port, or a NAT rule takes them.
func TestDivertedPort(t *testing.T) {
	t.Parallel()
	w, h := newSingleNode(t)
	w.Deploy("out", `ports = [port(8888, publish = 8008), port(8889, publish = 8009, mode = "host")]`)
	const healthy = "listening on all published ports"
	w.shellOn(h, `iptables -t nat -I PREROUTING -d 192.0.2.7 -p tcp --dport 8008 -j DNAT --to 172.17.0.99:80
		iptables -I INPUT -p tcp --dport 8008 -j DROP`)
	w.checkSays(h, true, "firewall note the host's firewall stops all clients of port 8008 at "+h.Addr)
	require.Contains(t, w.Orch(h, "doctor"), "`-A INPUT -p tcp -m tcp --dport 8008 -j DROP`")
	w.shellOn(h, "iptables -I INPUT -p tcp -s 192.0.2.0/24 --dport 8008 -j ACCEPT")
	w.checkSays(h, true, healthy)
	w.shellOn(h, "iptables -t nat -I PREROUTING -p tcp --dport 8008 -j DNAT --to 172.17.0.99:80")
	const rule = "-A PREROUTING -p tcp -m tcp --dport 8008 -j DNAT --to-destination 172.17.0.99:80"
	failure := w.checkFindsOnly(h, "`"+rule+"` diverts")
	w.Doctor(h).Finds("clients of port 8008 don't reach orch")
	_, advice, _ := strings.Cut(failure, "delete it with `")
	command, _, _ := strings.Cut(advice, "`")
	w.shellOn(h, command)
	w.checkSays(h, true, healthy)
}

// checkFindsOnly waits until the network check of a node has one failure, with a text, and returns its line.
func (w *world) checkFindsOnly(h *testhosts.Host, want string) (failure string) {
	w.Helper()
	w.Eventually("the network check only finds "+want, func() bool {
		out, _ := w.Command(h, "network", "check", "--from", h.Name).Output() // its text shows whether it has failed
		_, rest, _ := strings.Cut(string(out), "WRONG")
		failure, _, _ = strings.Cut(rest, "\n")
		return strings.Contains(failure, want) && !strings.Contains(rest, "WRONG")
	})
	w.Log(failure)
	return failure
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
