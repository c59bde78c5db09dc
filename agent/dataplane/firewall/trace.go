package firewall

import (
	"context"
	"net/netip"
	"slices"
)

// Packet is the first packet of a connection, by default one over TCP that a task opens to another host.
type Packet struct {
	In, Out string // the devices on which it arrives and leaves; "": unknown
	From    netip.Addr
	To      netip.Addr // zero: anywhere outside

	IsForHost    bool // To is an address of this host
	IsFromClient bool // it comes from another host, and not from a task
	IsUDP        bool
	Port         uint32 // the destination; 0: unknown
}

// Drop is a rule or a policy of iptables that may drop a packet. The zero value means that none does.
type Drop struct {
	Rule      string // as `iptables -S` prints it
	IsCertain bool   // neither the rule nor one that accepts before it has a condition that orch can't evaluate
	// IsForDestination is set if the rule only applies to some destinations, like one that keeps containers out of a
	// private network.
	IsForDestination bool
}

// DropPolicy is the Rule of a Drop if no rule decides about the packet.
const DropPolicy = "-P FORWARD DROP"

// DropInputPolicy is the same for a packet from a client of this host.
const DropInputPolicy = "-P INPUT DROP"

// Filter holds the rules of the table filter, for each backend of iptables that has one.
type Filter []listing

// ReadFilter returns the current rules.
func (a *Admission) ReadFilter(ctx context.Context) Filter { return a.list(ctx, "filter") }

// FindDrop returns what drops a packet in the chain FORWARD, or in INPUT if it is for this host.
func (f Filter) FindDrop(p Packet) (found Drop) {
	for _, l := range f {
		drop := l.trace(p)
		if drop.IsCertain {
			return drop
		}
		if found.Rule == "" {
			found = drop
		}
	}
	return found
}

// tracer follows a packet through the chains of a table.
type tracer struct {
	packet        Packet
	chains        map[string][]string // their rules
	stoppers      []string            // the targets that keep the packet from its destination
	mayBeAccepted bool                // it has passed a rule that may have let it through
	drop          Drop                // the certain one, or else the first possible one
}

// trace returns what drops a packet in a table filter.
func (l listing) trace(p Packet) Drop {
	t := tracer{packet: p, chains: l.chains, stoppers: []string{"DROP", "REJECT"}}
	if !p.IsForHost {
		if !t.follow("FORWARD", matches) && l.dropsByDefault["FORWARD"] {
			t.noteDrop(Drop{Rule: DropPolicy}, matches)
		}
		return t.drop
	}
	isDecided := t.follow("INPUT", matches)
	// For a task's packet, the policy only applies until orch has restored its own chain.
	if !isDecided && l.dropsByDefault["INPUT"] && p.IsFromClient {
		t.noteDrop(Drop{Rule: DropInputPolicy}, matches)
	}
	return t.drop
}

// follow applies the rules of a chain, and reports whether one has decided about the packet for certain. entered says
// whether the packet gets to the chain. The kernel refuses chains that form a loop.
func (t *tracer) follow(chain string, entered match) (isDecided bool) {
	for _, line := range t.chains[chain] {
		r := evaluate(line, t.packet)
		applies := min(entered, r.match)
		if applies == differs {
			continue
		}
		switch {
		case slices.Contains(t.stoppers, r.target):
			t.noteDrop(Drop{Rule: line, IsForDestination: r.isForDestination}, applies)
			isDecided = applies == matches
		case r.target == "ACCEPT", r.target == "NFQUEUE":
			t.mayBeAccepted = true
			isDecided = applies == matches
		default: // another chain, or a target such as LOG or RETURN, which has no rules
			isDecided = t.follow(r.target, applies)
		}
		if isDecided {
			return true
		}
		if r.leavesChain && r.match == matches {
			return false
		}
		if r.leavesChain {
			entered = mayMatch // the packet may not get to the rest of this chain
		}
	}
	return false
}

func (t *tracer) noteDrop(d Drop, applies match) {
	d.IsCertain = applies == matches && !t.mayBeAccepted
	if d.IsCertain || t.drop.Rule == "" {
		t.drop = d
	}
}
