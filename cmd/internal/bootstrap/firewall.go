package bootstrap

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// Values of Firewall.Kind, as firewall.sh prints them.
const (
	firewallUFW       = "ufw"
	firewallFirewalld = "firewalld"
	firewallIptables  = "iptables"
	firewallNftables  = "nftables"
)

// Firewall is a host's firewall that drops incoming packets unless a rule admits them.
type Firewall struct {
	Kind  string // ufw | firewalld | iptables | nftables; "": there is none
	Place string // firewalld: the zone of the host's interface; nftables: family, table and chain
}

// probeFirewall sets Facts.Firewall. It only serves a hint, so a host where the script fails counts as having none.
func (s *HostState) probeFirewall(ctx context.Context) {
	if s.Facts == nil {
		return
	}
	out, _ := s.shell.Output(ctx, firewallScript, nil, s.address())
	for line := range strings.Lines(out) { // a login's profile may print lines, too
		kind, place, _ := strings.Cut(strings.TrimSpace(line), " ")
		if slices.Contains([]string{firewallUFW, firewallFirewalld, firewallIptables, firewallNftables}, kind) {
			s.Facts.Firewall = Firewall{Kind: kind, Place: place}
		}
	}
}

// firewall reports the commands that open a host's firewall for orch. Only tried connections show whether that has
// been done, as rules can admit a port in too many ways. So a firewall is reported if one failed, or if the host is new
// and none could be tried.
func (c *checks) firewall(s *HostState) {
	fw := s.Facts.Firewall
	if fw.Kind == "" {
		return
	}
	var peers []string
	reached, blocked := false, false
	for _, other := range c.all {
		if other == s || other.Facts == nil || other.address() == "" {
			continue
		}
		peers = append(peers, other.address())
		for _, e := range s.endpoints(c.o) {
			result := other.Facts.Paths[e.String()]
			reached = reached || result == pathOK
			blocked = blocked || isBlocked(result)
		}
	}
	isNewAndUntested := !reached && !s.Facts.isDaemonUp()
	if !blocked && !isNewAndUntested {
		return
	}
	c.findings = append(c.findings, Finding{
		Host: s.Host, Text: fw.Kind + " blocks incoming connections by default",
		Fix: "open orch's ports with the commands below", Commands: fw.commands(s.endpoints(c.o), peers),
	})
}

// commands returns those that open endpoints to everybody, as they authenticate their clients, among which are
// operators and hosts behind NAT. The UDP port of unencrypted networks doesn't, so it is opened only to peers.
func (fw Firewall) commands(endpoints []endpoint, peers []string) []string {
	var all []string
	slices.SortFunc(endpoints, func(a, b endpoint) int { return cmp.Compare(a.port, b.port) })
	for _, e := range endpoints {
		all = append(all, fw.allow(e.protocol, strconv.Itoa(e.port), nil, e.host.address()))
	}
	for _, peer := range peers {
		if ip := net.ParseIP(peer); ip != nil {
			all = append(all, fw.allow(udp, strconv.Itoa(api.PlainNetworkPort), ip, peer))
		}
	}
	switch fw.Kind {
	case firewallFirewalld:
		all = append(all, "firewall-cmd --reload")
	case firewallIptables, firewallNftables:
		all = append(all, "# Add the same rules to the file that your firewall loads at boot.")
	}
	return all
}

// allow returns the command that admits a port, from one address or, with nil, from all. like is an address of the
// family that the rule is for.
func (fw Firewall) allow(protocol, port string, from net.IP, like string) string {
	family := "ipv4"
	iptables := "iptables"
	nft := "ip"
	if strings.Contains(like, ":") {
		family = "ipv6"
		iptables = "ip6tables"
		nft = "ip6"
	}
	source := func(format string) string {
		if from == nil {
			return ""
		}
		return fmt.Sprintf(format, from)
	}
	switch {
	case fw.Kind == firewallUFW && from == nil:
		return fmt.Sprintf("ufw allow %s/%s", port, protocol)
	case fw.Kind == firewallUFW:
		return fmt.Sprintf("ufw allow proto %s from %s to any port %s", protocol, from, port)
	case fw.Kind == firewallFirewalld && from == nil:
		return fmt.Sprintf("firewall-cmd --permanent --zone=%s --add-port=%s/%s", fw.Place, port, protocol)
	case fw.Kind == firewallFirewalld:
		return fmt.Sprintf("firewall-cmd --permanent --zone=%s --add-rich-rule="+
			"'rule family=%s source address=%s port port=%s protocol=%s accept'",
			fw.Place, family, from, port, protocol)
	case fw.Kind == firewallIptables:
		return fmt.Sprintf("%s -I INPUT%s -p %s --dport %s -j ACCEPT", iptables, source(" -s %s"), protocol, port)
	}
	return fmt.Sprintf("nft insert rule %s%s %s dport %s accept", fw.Place, source(" "+nft+" saddr %s"), protocol, port)
}
