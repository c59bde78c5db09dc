package firewall

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFindDiversion(t *testing.T) {
	const (
		docker = `
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A DOCKER -i docker0 -j RETURN
`
		to    = " -j DNAT --to-destination 172.17.0.9:80"
		stale = "-A PREROUTING -p tcp -m tcp --dport 8008" + to
	)
	client := Packet{In: "eth0", To: netip.MustParseAddr("10.0.0.2"), IsForHost: true, Port: 8008}
	find := func(listed string) (Diversion, bool) {
		return NAT{parseListing(listed)}.FindDiversion(client)
	}
	for rules, want := range map[string]bool{
		stale: true,
		"-A DOCKER ! -i docker0 -p tcp -m tcp --dport 8008" + to:                     true,
		"-A PREROUTING -d 10.0.0.2/32 -p tcp -m multiport --dports 1,8000:9000" + to: true,
		"-A DOCKER ! -i docker0 -p tcp -m tcp --dport 8009" + to:                     false,
		"-A DOCKER -d 127.0.0.1/32 -p tcp -m tcp --dport 8008" + to:                  false,
		"-A PREROUTING -p udp -m udp --dport 8008" + to:                              false,
		"-A PREROUTING -i wg0 -p tcp" + to:                                           false,
		"-A PREROUTING -s 192.0.2.0/24 -p tcp" + to:                                  false,
		"-A PREROUTING -m addrtype ! --dst-type LOCAL" + to:                          false,
		"-A UNUSED -p tcp" + to:                                                      false,
		"-A PREROUTING -p tcp -j ACCEPT\n" + stale:                                   false,
	} {
		_, isDiverted := find(docker + rules)
		assert.Equal(t, want, isDiverted, rules)
	}

	d, _ := find(stale)
	assert.Equal(t, Diversion{Rule: stale, Address: "172.17.0.9", Port: 80}, d)
	const redirect = "-A PREROUTING -p tcp -j REDIRECT --to-ports 3128"
	d, _ = find(redirect)
	assert.Equal(t, Diversion{Rule: redirect, Port: 3128}, d)
}

func TestTraceOfAQuery(t *testing.T) {
	const (
		admit = "-A INPUT -i or+ -p udp -m udp --dport 53 -j ACCEPT\n"
		drop  = "-A INPUT -p udp -j DROP\n"
	)
	query := Packet{In: "orb1", IsForHost: true, IsUDP: true, Port: 53}
	assert.True(t, trace(drop+admit, query).IsCertain)
	assert.Zero(t, trace(DropPolicy+"\n"+admit+drop, query))
}
