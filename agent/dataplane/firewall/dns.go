package firewall

import (
	"maps"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// RedirectDNS redirects the queries to port 53 of these gateways to api.SpareDNSPort. That lasts until ResetPorts; a
// further call replaces the gateways.
func (f *Firewall) RedirectDNS(gateways []string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.gateways
	all := elements{}
	for _, g := range gateways {
		all[key(address(g))] = true
	}
	if before != nil && f.written != nil && maps.Equal(before, all) {
		return nil
	}
	f.gateways = all
	err := f.sync()
	if err != nil {
		f.gateways = before
	}
	return err
}

// AttachGateway adds the gateway of a network whose first task here is about to start, if queries are redirected.
func (f *Firewall) AttachGateway(gateway string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gateways == nil || f.gateways[key(address(gateway))] {
		return nil
	}
	f.gateways[key(address(gateway))] = true
	return f.sync()
}

// RedirectsDNS reports whether this agent process, or the previous one, has called RedirectDNS. Call Internal first.
func (f *Firewall) RedirectsDNS() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gateways != nil
}

// ForgetQueries deletes the kernel's UDP flows that bypass the redirection, as they began before it. Resolvers such as
// nginx's use one socket for all of their queries.
func (f *Firewall) ForgetQueries() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgetQueries()
}

func (f *Firewall) forgetQueries() {
	if len(f.gateways) == 0 {
		return
	}
	_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, bypassing(f.gateways))
	if err != nil {
		f.Logger.Warn("cannot redirect the DNS queries on sockets that tasks have already used", "error", err)
	}
}

// bypassing matches the UDP flows of port 53 on these gateways that aren't redirected.
type bypassing elements

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (b bypassing) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	first := flow.Forward
	isQuery := first.DstPort == api.DNSPort && b[key(first.DstIP.To4())] && flow.Reverse.SrcPort != api.SpareDNSPort
	// An answer that left after its query's flow was deleted has begun a flow in the other direction.
	isLateAnswer := first.SrcPort == api.DNSPort && b[key(first.SrcIP.To4())]
	return first.Protocol == unix.IPPROTO_UDP && (isQuery || isLateAnswer)
}

// redirectQueries adds the chain that redirects the queries to the gateways in a set. It precedes Docker's, which sends
// port 53 of all local addresses to a container that publishes it.
func redirectQueries(c *nftables.Conn, t *nftables.Table, gateways *nftables.Set) {
	chain := c.AddChain(&nftables.Chain{
		Table: t, Name: "dns", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPrerouting,
		Priority: nftables.ChainPriorityRef(*nftables.ChainPriorityNATDest - 10),
	})
	is := func(value ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: field, Data: value} }
	daddr := &expr.Payload{
		DestRegister: field, Base: expr.PayloadBaseNetworkHeader, Offset: destinationAddressOffset, Len: 4,
	}
	dport := &expr.Payload{
		DestRegister: field, Base: expr.PayloadBaseTransportHeader, Offset: destinationPortOffset, Len: 2,
	}
	for _, udp := range []bool{true, false} {
		c.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: []expr.Any{
			&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: field}, is(unix.NFPROTO_IPV4),
			&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: field}, is(protocol(udp)...),
			dport, is(port(api.DNSPort)...),
			daddr, &expr.Lookup{SourceRegister: field, SetName: gateways.Name, SetID: gateways.ID},
			&expr.Immediate{Register: field, Data: port(api.SpareDNSPort)},
			&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegProtoMin: field, Specified: true},
		}})
	}
}
