package dataplane

import (
	"errors"
	"fmt"
	"net/netip"

	"orch/agent/dataplane/firewall"
	"orch/agent/task"
)

// outsidePath is what a host knows about the path from one of its tasks to an address beyond it.
type outsidePath struct {
	bridge, exit string // the devices on which the task's packets arrive and leave
	from, to     netip.Addr

	notForwarding   string // one of the two devices, if it doesn't forward
	isForwardingOff bool   // net.ipv4.ip_forward is 0, too
	isUnrouted      bool   // the host routes its own packets to the address, but not the task's
	drop            firewall.Drop

	// These are only known after a connection has failed:
	isDefaultExit  bool // the internet is reached through the same device
	isNATByDocker  bool // otherwise the operator writes the rules
	droppingChains []error
}

// whyInconclusive returns why a failed connection to another node says nothing about the rest of the outside, or "".
func (p outsidePath) whyInconclusive() string {
	if p.brokenSetting() != "" {
		return ""
	}
	if p.drop.IsCertain && p.drop.IsForDestination {
		return fmt.Sprintf("the iptables rule `%s` keeps tasks from the other nodes", p.drop.Rule)
	}
	if !p.isNATByDocker && !p.isDefaultExit {
		return "Docker doesn't manage this host's NAT rules, and they may not cover " + p.exit +
			", which leads to the other nodes"
	}
	return ""
}

// explain returns the error for a failed connection. seen is what was observed.
func (p outsidePath) explain(seen string) error {
	if cause := p.certainCause(); cause != "" {
		return errors.New(seen + ": " + cause)
	}
	// The remaining causes are guesses. As a silence, they give way to a recent restart of Docker or orch.
	if len(p.droppingChains) > 0 {
		return silence{seen, "the likely cause is that " + p.droppingChains[0].Error()}
	}
	unknown := "the cause is unknown, as forwarding is on and there is a route: "
	if p.drop.Rule != "" {
		unknown += fmt.Sprintf("check the iptables rule `%s`, which may apply; otherwise ", p.drop.Rule)
	}
	return silence{seen, unknown + fmt.Sprintf("look for rules in `nft list ruleset` and `iptables-save`, and see "+
		"where the packets end with `tcpdump -ni any host %s`", p.to)}
}

// certainCause returns what is certain to stop the task's packets, with its remedy, or "".
func (p outsidePath) certainCause() string {
	if cause := p.brokenSetting(); cause != "" {
		return cause
	}
	switch {
	case !p.drop.IsCertain:
		return ""
	case p.drop.Rule == firewall.DropPolicy:
		return "the iptables chain FORWARD drops by default, and Docker's rule for " + p.bridge + " is missing: " +
			task.RestoreDockerRules
	}
	return fmt.Sprintf("the iptables rule `%s` drops their packets: delete it, or accept packets from orb+ before it",
		p.drop.Rule)
}

// brokenSetting is the part of certainCause that is about forwarding and routes.
func (p outsidePath) brokenSetting() string {
	const persist = "`, and check that no file in /etc/sysctl.d or /etc/sysctl.conf turns it off again"
	switch {
	case p.isForwardingOff:
		return "IP forwarding is off: on this node, run `sysctl -w net.ipv4.ip_forward=1" + persist
	case p.notForwarding != "": // with slashes, the name of a device may contain dots
		return fmt.Sprintf("IP forwarding is off for %s: on this node, run `sysctl -w net/ipv4/conf/%[1]s/forwarding=1",
			p.notForwarding) + persist
	case p.isUnrouted:
		return fmt.Sprintf("this host doesn't route packets from %s: check `ip rule`, `ip route show table all` and "+
			"`ip address show %s` on this node", p.from, p.bridge)
	}
	return ""
}
