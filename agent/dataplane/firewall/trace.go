package firewall

import (
	"context"
	"net/netip"
	"slices"
	"strings"
)

// Packet is the first packet of a connection, by default one over TCP that a task opens to another host.
type Packet struct {
	In, Out string // the devices on which it arrives and leaves; "": unknown
	From    netip.Addr
	To      netip.Addr // zero: anywhere outside

	IsForHost bool // To is an address of this host
	IsUDP     bool
	Port      uint32 // the destination; 0: unknown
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

// FindDrop returns what drops a packet in the chain FORWARD, or in INPUT if it is for this host. It runs iptables.
func (a *Admission) FindDrop(ctx context.Context, p Packet) (found Drop) {
	for _, b := range backends {
		if revision, _ := b.revision("filter"); revision == "" {
			continue // it isn't in use, and listing its rules would create its table
		}
		program := b.find(ctx)
		if program == "" {
			continue
		}
		listed, err := run(ctx, "", program, "--wait", "-S")
		if err != nil {
			continue // rules that can't be read explain nothing
		}
		a.iptables.listings.Store(b.program, listed)
		drop := trace(listed, p)
		if drop.IsCertain {
			return drop
		}
		if found.Rule == "" {
			found = drop
		}
	}
	return found
}

// WasDropping reports whether the rules were certain to drop a packet when they were last listed. It runs no program.
func (a *Admission) WasDropping(p Packet) bool {
	return slices.ContainsFunc(backends, func(b backend) bool {
		listed, isKnown := a.iptables.listings.Load(b.program)
		return isKnown && trace(listed.(string), p).IsCertain
	})
}

// tracer follows a packet through the chains of a table.
type tracer struct {
	packet        Packet
	chains        map[string][]string // their rules
	stoppers      []string            // the targets that keep the packet from its destination
	mayBeAccepted bool                // it has passed a rule that may have let it through
	drop          Drop                // the certain one, or else the first possible one
}

// trace returns what drops a packet, by the output of `iptables -S`.
func trace(listed string, p Packet) Drop {
	t := tracer{packet: p, chains: rulesByChain(listed), stoppers: []string{"DROP", "REJECT"}}
	if p.IsForHost {
		t.follow("INPUT", matches) // its policy only applies until orch has restored its own chain
		return t.drop
	}
	if !t.follow("FORWARD", matches) && strings.Contains(listed, DropPolicy+"\n") {
		t.noteDrop(Drop{Rule: DropPolicy}, matches)
	}
	return t.drop
}

func rulesByChain(listed string) map[string][]string {
	chains := map[string][]string{}
	for line := range strings.SplitSeq(listed, "\n") {
		if rest, isRule := strings.CutPrefix(line, "-A "); isRule {
			chain, _, _ := strings.Cut(rest, " ")
			chains[chain] = append(chains[chain], line)
		}
	}
	return chains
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
