package firewall

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane/transparent"
)

// A task addresses its replies on a transparent connection to the client. The table marks them, and a routing rule
// delivers marked packets to this host.

// RouteReplies makes the replies on transparent connections reach the proxy. That lasts until ResetPorts, because
// connections outlive their ports.
func (f *Firewall) RouteReplies() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.routesReplies && f.written != nil && f.hasRoutingRules {
		return nil
	}
	before := f.routesReplies
	f.routesReplies = true
	if err := f.sync(); err != nil {
		f.routesReplies = before // if this kernel lacks a module for these rules, the others must still be written
		return err
	}
	return f.addRoutingRules()
}

// markReplies adds the chains that mark transparent connections and their replies. The last one translates their source
// address to itself, so that no other rule masquerades it as the gateway.
func markReplies(c *nftables.Conn, t *nftables.Table) {
	add := func(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority int32, rule ...expr.Any) {
		chain := c.AddChain(&nftables.Chain{
			Table: t, Name: name, Type: kind, Hooknum: hook,
			Priority: nftables.ChainPriorityRef(nftables.ChainPriority(priority)),
		})
		c.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: rule})
	}
	mark := binaryutil.NativeEndian.PutUint32(transparent.Mark)
	ofConnection := &expr.Ct{Key: expr.CtKeyMARK, Register: field}
	isMark := &expr.Cmp{Op: expr.CmpOpEq, Register: field, Data: mark}
	loadMark := &expr.Immediate{Register: field, Data: mark}
	const beforeMangle, afterMangle, beforeMasquerade = -160, 0, 90
	// The mark of the proxy's socket is copied to its connection, and from there to each packet that arrives.
	add("transparent", nftables.ChainTypeFilter, nftables.ChainHookOutput, beforeMangle,
		&expr.Meta{Key: expr.MetaKeyMARK, Register: field}, isMark,
		loadMark, &expr.Ct{Key: expr.CtKeyMARK, Register: field, SourceRegister: true})
	add("replies", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, afterMangle, ofConnection, isMark,
		loadMark, &expr.Meta{Key: expr.MetaKeyMARK, Register: field, SourceRegister: true})
	add("sources", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, beforeMasquerade, ofConnection, isMark,
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: field},
		&expr.Cmp{Op: expr.CmpOpEq, Register: field, Data: []byte{unix.NFPROTO_IPV4}},
		&expr.Payload{DestRegister: field, Base: expr.PayloadBaseNetworkHeader, Offset: sourceAddressOffset, Len: 4},
		&expr.NAT{Type: expr.NATTypeSourceNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: field})
}

// routing returns the node's routing rules and the route that they lead to. Their numbers depend on the node, so that
// two nodes on a host don't remove each other's.
func (f *Firewall) routing() ([]*netlink.Rule, *netlink.Route) {
	h := fnv.New32a()
	h.Write([]byte(f.Table))
	// Each node takes one of 500 pairs of priorities, all of which come before Tailscale's rules.
	const firstPriority, pairs = 4000, 500
	priority := firstPriority + 2*int(h.Sum32()%pairs)
	const loopbackIndex, firstTable = 1, 474_800_000
	local := &netlink.Route{
		Table: firstTable + priority, Type: unix.RTN_LOCAL, Scope: netlink.SCOPE_HOST, LinkIndex: loopbackIndex,
		Dst: &net.IPNet{IP: net.IPv4zero.To4(), Mask: net.CIDRMask(0, 32)},
	}
	rule := func(priority int, from string, table int) *netlink.Rule {
		r := netlink.NewRule()
		r.Family = unix.AF_INET
		r.Priority = priority
		r.Mark = transparent.Mark
		r.IifName = from
		r.Table = table
		r.Protocol = unix.RTPROT_KERNEL // systemd-networkd removes all other rules that aren't its own
		return r
	}
	// The second rule delivers marked packets to this host. The proxy's own packets have the mark too, and would never
	// reach the task, so the first rule routes them as usual: "lo" matches what this host sends. It also serves the
	// lookups of the reverse path filter.
	return []*netlink.Rule{rule(priority, "lo", unix.RT_TABLE_MAIN), rule(priority+1, "", local.Table)}, local
}

// addRoutingRules adds what is missing; f.mu is held.
func (f *Firewall) addRoutingRules() error {
	rules, local := f.routing()
	err := netlink.RouteReplace(local)
	for _, r := range rules {
		if err == nil {
			err = unless(netlink.RuleAdd(r), unix.EEXIST)
		}
	}
	f.hasRoutingRules = err == nil
	if err != nil {
		return fmt.Errorf("cannot add routing rules, which need a kernel with CONFIG_IP_MULTIPLE_TABLES: %w", err)
	}
	return nil
}

// removeRoutingRules removes those that exist; f.mu is held.
func (f *Firewall) removeRoutingRules() (err error) {
	f.hasRoutingRules = false
	rules, local := f.routing()
	for _, r := range slices.Backward(rules) {
		err = errors.Join(err, unless(netlink.RuleDel(r), unix.ENOENT, unix.EOPNOTSUPP, unix.EAFNOSUPPORT))
	}
	err = errors.Join(err, unless(netlink.RouteDel(local), unix.ESRCH))
	if err != nil {
		return fmt.Errorf("cannot remove routing rules: %w", err)
	}
	return nil
}

// unless returns err unless it is one of the harmless errors.
func unless(err error, harmless ...error) error {
	if slices.ContainsFunc(harmless, func(h error) bool { return errors.Is(err, h) }) {
		return nil
	}
	return err
}
