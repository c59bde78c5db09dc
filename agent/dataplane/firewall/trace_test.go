package firewall

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// dockerRules is the output of `iptables -S` with Docker 20.10 and one network. USER marks an operator's rules.
const dockerRules = `-P FORWARD DROP
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o orb1 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o orb1 -j DOCKER
-A FORWARD -i orb1 ! -o orb1 -j ACCEPT
-A FORWARD -i orb1 -o orb1 -j ACCEPT
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
-A DOCKER-ISOLATION-STAGE-1 -i orb1 ! -o orb1 -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-1 -j RETURN
-A DOCKER-ISOLATION-STAGE-2 -o orb1 -j DROP
-A DOCKER-ISOLATION-STAGE-2 -j RETURN
USER
-A DOCKER-USER -j RETURN
`

func trace(listed string, p Packet) Drop { return parseListing(listed).trace(p) }

// The rules are from ufw 0.36, which allows port 22 to everyone, and port 81 to a private network.
func TestAFirewallThatDeniesByDefault(t *testing.T) {
	const ufw = `-P INPUT DROP
-A INPUT -j ufw-before-input
-A ufw-before-input -i lo -j ACCEPT
-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-input -m conntrack --ctstate INVALID -j DROP
-A ufw-before-input -p icmp -m icmp --icmp-type 8 -j ACCEPT
-A ufw-before-input -j ufw-not-local
-A ufw-before-input -j ufw-user-input
-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
-A ufw-not-local -j DROP
-A ufw-user-input -p tcp -m tcp --dport 22 -j ACCEPT
-A ufw-user-input -s 10.0.0.0/8 -p tcp -m tcp --dport 81 -j ACCEPT
`
	to := func(port uint32) Packet { return Packet{In: "eth0", IsForHost: true, IsFromClient: true, Port: port} }
	assert.Equal(t, Drop{Rule: DropInputPolicy, IsCertain: true}, trace(ufw, to(80)))
	assert.Zero(t, trace(ufw, to(22)))
	assert.False(t, trace(ufw, to(81)).IsCertain, "some clients get through")
	assert.Zero(t, trace(ufw, Packet{In: "orb1", IsForHost: true, Port: 53}))
}

func TestTrace(t *testing.T) {
	toPeer := Packet{
		In: "orb1", Out: "eth0", From: netip.MustParseAddr("10.200.0.5"), To: netip.MustParseAddr("192.168.1.2"),
	}
	toAnywhere := Packet{In: toPeer.In, Out: toPeer.Out, From: toPeer.From}
	const (
		all     = "-A DOCKER-USER -j DROP"
		private = "-A DOCKER-USER -d 192.168.0.0/16 -j DROP"
		mail    = "-A DOCKER-USER -p tcp -m tcp --dport 25 -j REJECT --reject-with tcp-reset"
		remark  = `-A DOCKER-USER -i orb+ -m comment --comment "not -j ACCEPT" -j DROP`
	)
	for _, c := range []struct {
		name, rules string
		packet      Packet
		want        Drop
	}{
		{"Docker's own rules", "", toPeer, Drop{}},
		{"everything", all, toAnywhere, Drop{Rule: all, IsCertain: true}},
		{"with a comment", remark, toAnywhere, Drop{Rule: remark, IsCertain: true}},
		{"only what comes in", "-A DOCKER-USER ! -s 10.0.0.0/8 -i eth0 -j DROP", toPeer, Drop{}},
		{"invalid packets", "-A DOCKER-USER -m conntrack --ctstate INVALID -j DROP", toPeer, Drop{}},
		{"a private network", private, toPeer, Drop{Rule: private, IsCertain: true, IsForDestination: true}},
		{"which isn't everywhere", private, toAnywhere, Drop{Rule: private, IsForDestination: true}},
		{"one port", mail, toAnywhere, Drop{Rule: mail}},
		{"an exception", "-A DOCKER-USER -s 10.0.0.0/8 -j RETURN\n" + all, toPeer, Drop{}},
		{"a list of destinations", "-A DOCKER-USER -d 1.2.3.4/32 -j RETURN\n" + all, toAnywhere, Drop{Rule: all}},
		{"a list of ports", "-A DOCKER-USER -p tcp --dport 443 -j ACCEPT\n" + all, toAnywhere, Drop{Rule: all}},
	} {
		assert.Equal(t, c.want, trace(strings.Replace(dockerRules, "USER\n-A DOCKER-USER -j RETURN", c.rules+
			"\n-A DOCKER-USER -j RETURN", 1), c.packet), c.name)
	}
	assert.Equal(t, Drop{Rule: "-P FORWARD DROP", IsCertain: true}, trace("-P FORWARD DROP\n", toPeer), "flushed")
	assert.False(t, trace(dockerRules, Packet{In: "orb1"}).IsCertain, "its exit is unknown")
	assert.Zero(t, trace("-P FORWARD ACCEPT\n", toPeer))
}
