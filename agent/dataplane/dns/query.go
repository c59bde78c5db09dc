package dns

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// answer returns the response to a question that the client at from sent to the address gateway.
func (s *Server) answer(ctx context.Context, q *dns.Msg, from, gateway string) *dns.Msg {
	if len(q.Question) == 1 && q.Question[0].Name == checkName {
		return failure(q, dns.RcodeNameError)
	}
	if len(q.Question) != 1 || q.Opcode != dns.OpcodeQuery || q.Question[0].Qclass != dns.ClassINET {
		return failure(q, dns.RcodeNotImplemented)
	}
	name := strings.ToLower(strings.TrimSuffix(q.Question[0].Name, "."))
	hold := time.NewTimer(holdTimeout)
	defer hold.Stop()
	for { // a query that is held is looked up again whenever the names change
		s.mu.Lock()
		zones, held, namesChanged := s.zonesOf(from, gateway)
		client := s.clients[from]
		resolvers := cmp.Or(s.customUpstreams[resolversOf(client)], &s.upstream)
		s.mu.Unlock()
		found := lookup(zones, client, name)
		if found == nil && client.GetAsksDocker() {
			if client.Namespace == "" { // the task has only just started
				if awaitNewNames(ctx, namesChanged, hold) {
					continue
				}
				return failure(q, dns.RcodeServerFailure)
			}
			if a := s.queryDocker(ctx, q, client.Namespace, zones); a != nil {
				return a
			}
		}
		if found == nil {
			if len(zones) == 0 { // the client is on none of this node's networks
				return failure(q, dns.RcodeRefused)
			}
			if areAllInternal(zones) { // such a task must not reach the outside, not even through DNS
				return failure(q, dns.RcodeNameError)
			}
			return resolvers.ask(ctx, q, s.Resolvers)
		}
		// A task may ask before its namespace has the rules for virtual addresses. Its first connection would fail.
		if held && found.virtual && awaitNewNames(ctx, namesChanged, hold) {
			continue
		}
		found.preferSelf(zones, from)
		return found.reply(q)
	}
}

// awaitNewNames reports whether the names change before the time for which an answer is held is over.
func awaitNewNames(ctx context.Context, namesChanged <-chan struct{}, hold *time.Timer) bool {
	select {
	case <-namesChanged:
		return true
	case <-hold.C:
	case <-ctx.Done():
	}
	return false
}

// zonesOf returns the zones of the networks that a client is on, that of the gateway first.
// held reports whether virtual addresses don't work for the client yet, and namesChanged is closed
// when that may have changed; s.mu is held.
func (s *Server) zonesOf(from, gateway string) (zones []*zone, held bool, namesChanged chan struct{}) {
	here := s.gateways[gateway]
	z, c := s.zones[here], s.clients[from]
	// The address of a client that isn't in the table yet shows which network it is on.
	if z != nil && (isInSubnet(from, z.Subnet) || slices.Contains(c.GetNetworks(), here)) {
		zones = append(zones, z)
	}
	if c != nil {
		held = c.Held
		for _, n := range c.Networks {
			if z := s.zones[n]; n != here && z != nil {
				zones = append(zones, z)
			}
		}
	}
	return zones, held, s.namesChanged
}

// isInSubnet reports whether an address is in a subnet.
func isInSubnet(address, subnet string) bool {
	a, err1 := netip.ParseAddr(address)
	p, err2 := netip.ParsePrefix(subnet)
	return err1 == nil && err2 == nil && p.Contains(a.Unmap())
}

// areAllInternal reports whether all zones belong to internal networks.
func areAllInternal(zones []*zone) bool {
	return !slices.ContainsFunc(zones, func(z *zone) bool { return !z.Internal })
}

func failure(q *dns.Msg, code int) *dns.Msg {
	a := new(dns.Msg)
	a.SetRcode(q, code)
	return a
}
