package firewall

import (
	"maps"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// BlockLinkLocal replaces what may not reach 169.254.0.0/16: whole networks by VNI, and tasks by their addresses. tasks
// has all addresses of this node's tasks, with true for those to block. After a failure, Check retries.
func (f *Firewall) BlockLinkLocal(networks []uint32, tasks map[string]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocked = map[string]elements{}
	for _, vni := range networks {
		addElement(f.blocked, blockedBridges, key(name(f.Bridge(vni))))
	}
	for ip, isBlocked := range tasks {
		delete(f.startingTasks, ip)
		if isBlocked {
			addElement(f.blocked, blockedTasks, key(address(ip)))
		}
	}
	if f.written == nil || !maps.EqualFunc(f.written, f.contents(), equal) {
		f.report(f.sync())
	}
}

// BlockStartingTask keeps a task that is about to start from 169.254.0.0/16, until BlockLinkLocal is called with its
// address.
func (f *Firewall) BlockStartingTask(ip string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.blocked[blockedTasks][key(address(ip))] {
		if f.startingTasks == nil {
			f.startingTasks = map[string]bool{}
		}
		f.startingTasks[ip] = true
	}
	return f.sync()
}

func addElement(sets map[string]elements, set, key string) {
	if sets[set] == nil {
		sets[set] = elements{}
	}
	sets[set][key] = true
}

// dropLinkLocal adds the chain for the blocked sets. It comes before NAT and routing, because some clouds serve
// credentials from an agent on the host itself, to which they redirect a link-local address.
func dropLinkLocal(c *nftables.Conn, t *nftables.Table, sets map[string]*nftables.Set) {
	chain := c.AddChain(&nftables.Chain{
		Table: t, Name: "link-local", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityMangle,
	})
	add := func(parts ...[]expr.Any) {
		c.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: slices.Concat(parts...)})
	}
	header := func(offset, length uint32) expr.Any {
		return &expr.Payload{DestRegister: field, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length}
	}
	is := func(what expr.Any, value ...byte) []expr.Any {
		return []expr.Any{what, &expr.Cmp{Op: expr.CmpOpEq, Register: field, Data: value}}
	}
	in := func(what expr.Any, set string) []expr.Any {
		return []expr.Any{what, &expr.Lookup{SourceRegister: field, SetName: set, SetID: sets[set].ID}}
	}
	ipv4 := is(&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: field}, unix.NFPROTO_IPV4)
	toLinkLocal := is(header(destinationAddressOffset, 2), 169, 254)
	drop := []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}

	// A client of a published port may have a link-local address.
	reply := is(&expr.Ct{Key: expr.CtKeyDIRECTION, Register: field}, directionReply)
	add(reply, []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}})
	add(ipv4, toLinkLocal, in(&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: field}, blockedBridges), drop)
	add(ipv4, toLinkLocal, in(header(sourceAddressOffset, 4), blockedTasks), drop)
}
