package vip

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// A namespace has few rules, whatever the number of services: they look addresses up in sets.
// So a connection costs the same with one service and with a thousand, and so does a change,
// which replaces only the set elements and the chain of one service.
const (
	table      = "orch"
	one        = "one"     // virtual addresses to their only targets
	many       = "many"    // virtual addresses to chains of their own
	targets    = "targets" // virtual address and number to a target, for those chains
	none       = "none"    // virtual addresses without targets
	udpTargets = "asked"   // targets that datagrams were sent to, see forget
)

// rules is a transaction on a namespace's table.
type rules struct {
	conn  *nftables.Conn
	table *nftables.Table
	sets  map[string]*nftables.Set
}

// perService is the size in bytes of the socket buffers for the kernel's messages about one
// service. It answers each message by itself, and drops answers that don't fit.
const perService = 8 << 10

// begin returns a transaction on the table of a namespace, given as a file descriptor, with
// buffers for a number of services.
func begin(namespace, services int) (*rules, error) {
	room := func(c *netlink.Conn) error {
		const forTheTable = 8 // its own sets and chains count as this many services
		size := (services + forTheTable) * perService
		return cmp.Or(c.SetReadBuffer(size), c.SetWriteBuffer(size))
	}
	c, err := nftables.New(nftables.WithNetNSFd(namespace), nftables.WithSockOptions(room))
	if err != nil {
		return nil, err
	}
	r := &rules{conn: c, table: &nftables.Table{Family: nftables.TableFamilyIPv4, Name: table}}
	address := nftables.TypeIPAddr
	numbered := nftables.MustConcatSetType(address, nftables.TypeInteger)
	r.sets = map[string]*nftables.Set{
		one:        {IsMap: true, KeyType: address, DataType: address},
		many:       {IsMap: true, KeyType: address, DataType: nftables.TypeVerdict},
		targets:    {IsMap: true, KeyType: numbered, DataType: address, Concatenation: true},
		none:       {KeyType: address},
		udpTargets: {KeyType: address, Dynamic: true, Size: 1 << 16},
	}
	for i, n := range slices.Sorted(maps.Keys(r.sets)) {
		r.sets[n].Table = r.table
		r.sets[n].Name = n
		r.sets[n].ID = uint32(i + 1)
	}
	return r, nil
}

// replace starts with a new table. If there is one already, this takes the kernel tens of
// milliseconds.
func (r *rules) replace() error {
	r.conn.AddTable(r.table) // so that there is one to delete
	r.conn.DelTable(r.table)
	r.conn.AddTable(r.table)
	for _, n := range slices.Sorted(maps.Keys(r.sets)) {
		if err := r.conn.AddSet(r.sets[n], nil); err != nil {
			return err
		}
	}
	// The first chain translates a virtual address to one of its targets.
	verdict := &expr.Lookup{SourceRegister: 1, SetName: many, SetID: r.sets[many].ID, IsDestRegSet: true}
	translate := r.hook("lead", nftables.ChainTypeNAT, nftables.ChainPriorityNATDest)
	r.add(translate, daddr(), verdict)
	r.add(translate, daddr(), r.lookup(one), nat())
	// The second sees the result. It refuses the addresses without targets, and records the targets of new UDP flows.
	filter := r.hook("led", nftables.ChainTypeFilter, nftables.ChainPriorityFilter)
	r.add(filter, daddr(), &expr.Lookup{SourceRegister: 1, SetName: none, SetID: r.sets[none].ID},
		&expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: icmpPort})
	record := &expr.Dynset{
		SrcRegKey: 1, SetName: udpTargets, SetID: r.sets[udpTargets].ID, Operation: unix.NFT_DYNSET_OP_UPDATE,
	}
	r.add(filter, slices.Concat(
		is(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, unix.IPPROTO_UDP),
		has(expr.CtKeySTATE, expr.CtStateBitNEW), has(expr.CtKeySTATUS, translated), []expr.Any{daddr(), record})...)
	return nil
}

// hook adds a chain for the packets that the task sends.
func (r *rules) hook(name string, kind nftables.ChainType, priority *nftables.ChainPriority) *nftables.Chain {
	return r.conn.AddChain(&nftables.Chain{
		Table: r.table, Name: name, Type: kind, Hooknum: nftables.ChainHookOutput, Priority: priority,
	})
}

// translated is IPS_DST_NAT, a flow's status once its destination has been translated.
const translated = 1 << 5

// change removes and adds virtual addresses. A chain must exist for as long as an element refers to it, so elements are
// deleted first and added last.
func (r *rules) change(d *difference) error {
	gone := r.elements(d.removed)
	for _, n := range slices.Sorted(maps.Keys(gone)) {
		if err := r.conn.SetDeleteElements(r.sets[n], gone[n]); err != nil {
			return err
		}
	}
	for _, v := range d.removed {
		if setOf(v) == many {
			r.conn.FlushChain(r.chain(v))
			r.conn.DelChain(r.chain(v))
		}
	}
	for _, v := range d.added {
		if setOf(v) == many {
			r.fillChain(r.conn.AddChain(r.chain(v)), v)
		}
	}
	added := r.elements(d.added)
	for _, n := range slices.Sorted(maps.Keys(added)) {
		if err := r.conn.SetAddElements(r.sets[n], added[n]); err != nil {
			return err
		}
	}
	return nil
}

// setOf returns the name of the set that holds a virtual address.
func setOf(v *api.Virtual) string {
	switch {
	case len(v.Ports) > 0 || len(v.Targets) > 1:
		return many
	case len(v.Targets) == 1:
		return one
	}
	return none
}

// elements returns the set elements of virtual addresses, by set name.
func (r *rules) elements(virtuals []*api.Virtual) map[string][]nftables.SetElement {
	all := map[string][]nftables.SetElement{}
	for _, v := range virtuals {
		e := nftables.SetElement{Key: ip(v.Address)}
		switch setOf(v) {
		case one:
			e.Val = ip(v.Targets[0])
		case many:
			e.VerdictData = &expr.Verdict{Kind: expr.VerdictGoto, Chain: r.chain(v).Name}
			for i, t := range v.Targets {
				key := append(ip(v.Address), binaryutil.NativeEndian.PutUint32(uint32(i))...)
				all[targets] = append(all[targets], nftables.SetElement{Key: key, Val: ip(t)})
			}
		}
		all[setOf(v)] = append(all[setOf(v)], e)
	}
	return all
}

func (r *rules) chain(v *api.Virtual) *nftables.Chain {
	return &nftables.Chain{Table: r.table, Name: "to-" + v.Address}
}

// fillChain fills the chain of a virtual address, which leads port by port to this host, or to
// its targets in turn.
func (r *rules) fillChain(c *nftables.Chain, v *api.Virtual) {
	for _, p := range v.Ports {
		r.add(c, translatePort(p)...)
	}
	if n := uint32(len(v.Targets)); n > 0 {
		turn := &expr.Numgen{Register: second, Modulus: n, Type: unix.NFT_NG_INCREMENTAL}
		r.add(c, daddr(), turn, r.lookup(targets), nat())
	}
}

// second is the kernel's register that follows an address in register 1 (NFT_REG32_01).
const second = 9

// lookup replaces the key in register 1 by its value in a set.
func (r *rules) lookup(set string) expr.Any {
	return &expr.Lookup{SourceRegister: 1, DestRegister: 1, IsDestRegSet: true, SetName: set, SetID: r.sets[set].ID}
}

// is matches if what yields a byte of this value.
func is(what expr.Any, value byte) []expr.Any {
	return []expr.Any{what, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{value}}}
}

// has matches if a flow's state or status has a bit set.
func has(key expr.CtKey, bit uint32) []expr.Any {
	mask, zero := binaryutil.NativeEndian.PutUint32(bit), make([]byte, 4)
	return []expr.Any{
		&expr.Ct{Key: key, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: mask, Xor: zero},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: zero},
	}
}

func (r *rules) add(c *nftables.Chain, all ...expr.Any) {
	r.conn.AddRule(&nftables.Rule{Table: r.table, Chain: c, Exprs: all})
}

func (r *rules) commit() error {
	if err := r.conn.Flush(); err != nil {
		return fmt.Errorf("cannot write the rules: %w", err)
	}
	return nil
}

func ip(address string) []byte { return net.ParseIP(address).To4() }

func daddr() expr.Any {
	return &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 16, Len: 4}
}

// translatePort translates one port to another on this host.
func translatePort(p *api.VirtualPort) []expr.Any {
	proto := byte(unix.IPPROTO_TCP)
	if p.Udp {
		proto = unix.IPPROTO_UDP
	}
	return append(is(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, proto),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binaryutil.BigEndian.PutUint16(uint16(p.Port))},
		&expr.Immediate{Register: 1, Data: ip(p.Host)},
		&expr.Immediate{Register: 2, Data: binaryutil.BigEndian.PutUint16(uint16(p.To))},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1, RegProtoMin: 2, Specified: true},
	)
}

// icmpPort is ICMP's code for an unreachable port.
const icmpPort = 3

func nat() expr.Any {
	return &expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1}
}
