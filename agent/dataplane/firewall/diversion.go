package firewall

import (
	"context"
	"strconv"
	"strings"
)

// NAT holds the rules of the table nat, for each backend of iptables that has one.
type NAT []listing

// Diversion is a rule that is certain to change the destination of a packet that arrives at this host.
type Diversion struct {
	Program string // that lists and deletes the rule
	Rule    string // as `iptables -t nat -S` prints it
	Address string // the new destination; "": an address of this host
	Port    uint32 // the new port, or the first of a range
}

// ReadNAT returns the current rules.
func (a *Admission) ReadNAT(ctx context.Context) NAT { return a.list(ctx, "nat") }

// FindDiversion returns the rule that diverts a packet, whichever client has sent it.
func (n NAT) FindDiversion(p Packet) (d Diversion, isDiverted bool) {
	for _, listing := range n {
		// The chain ends for a packet at a rule that diverts it, just as a filter's does at one that drops it.
		t := tracer{packet: p, chains: listing.chains, stoppers: []string{"DNAT", "REDIRECT"}}
		t.follow("PREROUTING", matches)
		if t.drop.IsCertain {
			d = Diversion{Program: listing.program, Rule: t.drop.Rule}
			d.Address, d.Port = newDestination(d.Rule, p.Port)
			return d, true
		}
	}
	return Diversion{}, false
}

// newDestination returns where a rule with the target DNAT or REDIRECT sends a packet for a port.
func newDestination(rule string, port uint32) (address string, newPort uint32) {
	var ports string
	words := strings.Fields(ruleComment.ReplaceAllString(rule, ""))
	for i := 1; i < len(words); i++ {
		switch words[i-1] {
		case "--to-destination":
			address, ports, _ = strings.Cut(words[i], ":")
		case "--to-ports":
			ports = words[i]
		}
	}
	first, _, _ := strings.Cut(ports, "-")
	number, err := strconv.ParseUint(first, 10, 16)
	if err != nil {
		return address, port // the rule leaves the port as it is
	}
	return address, uint32(number)
}
