package firewall

import (
	"encoding/binary"
	"maps"
	"net"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Names of the table's sets. The rules never change; they look up the sets, which do.
const (
	guarded  = "guarded"  // UDP ports that are closed except to admitted devices
	admitted = "admitted" // device and port
	internal = "internal" // bridges of internal networks
	within   = "within"   // each of those twice: frames that stay on their bridge
	open     = "open"     // bridge, and address, protocol and port of this host that its tasks may reach
	confined = "confined" // the mesh's device, while firewalld admits everything from it
	exposed  = "exposed"  // that device, and protocol and port of this host that other nodes may reach through it

	// The chains for these only exist while they have elements:
	marked     = "marked"     // the mark of transparent connections
	redirected = "redirected" // gateways whose DNS server has left port 53

	blockedBridges = "blocked_bridges" // of networks that may not reach link-local addresses
	blockedTasks   = "blocked_tasks"   // addresses of tasks that may not, on whichever network
)

var types = map[string][]nftables.SetDatatype{
	guarded:  {nftables.TypeInetService},
	admitted: {nftables.TypeIFName, nftables.TypeInetService},
	internal: {nftables.TypeIFName},
	within:   {nftables.TypeIFName, nftables.TypeIFName},
	open:     {nftables.TypeIFName, nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService},
	confined: {nftables.TypeIFName},
	exposed:  {nftables.TypeIFName, nftables.TypeInetProto, nftables.TypeInetService},

	marked:     {nftables.TypeMark},
	redirected: {nftables.TypeIPAddr},

	blockedBridges: {nftables.TypeIFName},
	blockedTasks:   {nftables.TypeIPAddr},
}

// elements holds a set's elements by key.
type elements map[string]bool

func equal(a, b elements) bool { return maps.Equal(a, b) }

// key concatenates fields as the kernel does: if there are several, each is padded to a
// multiple of 4 bytes.
func key(fields ...[]byte) string {
	if len(fields) == 1 {
		return string(fields[0])
	}
	var all []byte
	for _, f := range fields {
		all = append(all, f...)
		padding := (4 - len(f)%4) % 4
		all = append(all, make([]byte, padding)...)
	}
	return string(all)
}

func name(device string) []byte {
	b := make([]byte, unix.IFNAMSIZ)
	copy(b, device)
	return b
}

func address(ip string) []byte { return net.ParseIP(ip).To4() }

func port(n uint16) []byte { return binary.BigEndian.AppendUint16(nil, n) }

func protocol(udp bool) []byte {
	if udp {
		return []byte{unix.IPPROTO_UDP}
	}
	return []byte{unix.IPPROTO_TCP}
}

// read returns the elements of a table's non-empty sets, by set name.
func read(table string) (map[string]elements, error) {
	c, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.CloseLasting() }()
	all := map[string]elements{}
	tables, err := c.ListTablesOfFamily(nftables.TableFamilyINet)
	i := slices.IndexFunc(tables, func(t *nftables.Table) bool { return t.Name == table })
	if err != nil || i < 0 {
		return all, err
	}
	t := &nftables.Table{Family: nftables.TableFamilyINet, Name: table}
	sets, err := c.GetSets(t)
	if err != nil {
		return nil, err
	}
	for _, s := range sets {
		there, err := c.GetSetElements(&nftables.Set{Table: t, Name: s.Name})
		if err != nil {
			return nil, err
		}
		if len(there) == 0 {
			continue
		}
		all[s.Name] = elements{}
		for _, e := range there {
			all[s.Name][string(e.Key)] = true
		}
	}
	return all, nil
}

// write replaces the table in one step, or removes it if it would be empty.
func write(table string, all map[string]elements) error {
	c, err := nftables.New()
	if err != nil {
		return err
	}
	t := &nftables.Table{Family: nftables.TableFamilyINet, Name: table}
	c.AddTable(t) // so that there is one to delete
	c.DelTable(t)
	if len(all) == 0 {
		return c.Flush()
	}
	c.AddTable(t)
	sets, err := addSets(c, t, all)
	if err != nil {
		return err
	}
	for chain, rules := range chains(sets) {
		hook := &nftables.Chain{
			Table: t, Name: chain, Type: nftables.ChainTypeFilter,
			Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter,
		}
		if chain == "forward" {
			hook.Hooknum = nftables.ChainHookForward
		}
		c.AddChain(hook)
		for _, r := range rules {
			c.AddRule(&nftables.Rule{Table: t, Chain: hook, Exprs: slices.Concat(r...)})
		}
	}
	if len(all[marked]) > 0 {
		markReplies(c, t)
	}
	if len(all[redirected]) > 0 {
		redirectQueries(c, t, sets[redirected])
	}
	if len(all[blockedBridges])+len(all[blockedTasks]) > 0 {
		dropLinkLocal(c, t, sets)
	}
	return c.Flush()
}

// addSets adds all sets with their elements to a transaction, and returns them by name.
func addSets(c *nftables.Conn, t *nftables.Table, all map[string]elements) (map[string]*nftables.Set, error) {
	sets := map[string]*nftables.Set{}
	for i, n := range slices.Sorted(maps.Keys(types)) {
		s := &nftables.Set{Table: t, Name: n, ID: uint32(i + 1), KeyType: types[n][0]}
		if s.KeyType == nftables.TypeIFName || s.KeyType == nftables.TypeMark {
			s.KeyByteOrder = binaryutil.NativeEndian // else nft doesn't show them properly
		}
		if len(types[n]) > 1 {
			s.KeyType = nftables.MustConcatSetType(types[n]...)
			s.Concatenation = true
		}
		var members []nftables.SetElement
		for _, k := range slices.Sorted(maps.Keys(all[n])) {
			members = append(members, nftables.SetElement{Key: []byte(k)})
		}
		if err := c.AddSet(s, members); err != nil {
			return nil, err
		}
		sets[n] = s
	}
	return sets, nil
}

// chains returns the rules by hook. Accepting a packet only ends its way through this table.
func chains(sets map[string]*nftables.Set) map[string][][][]expr.Any {
	in := func(name string) []expr.Any {
		return []expr.Any{&expr.Lookup{SourceRegister: field, SetName: name, SetID: sets[name].ID}}
	}
	notIn := func(name string) []expr.Any {
		return []expr.Any{&expr.Lookup{SourceRegister: field, SetName: name, SetID: sets[name].ID, Invert: true}}
	}
	accept := []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}}
	drop := []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}
	from := func(at uint32) []expr.Any { return []expr.Any{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: at}} }
	to := func(at uint32) []expr.Any { return []expr.Any{&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: at}} }
	is := func(what expr.Any, value ...byte) []expr.Any {
		return []expr.Any{what, &expr.Cmp{Op: expr.CmpOpEq, Register: field, Data: value}}
	}
	load := func(at uint32, base expr.PayloadBase, offset, length uint32) []expr.Any {
		return []expr.Any{&expr.Payload{DestRegister: at, Base: base, Offset: offset, Len: length}}
	}
	udp := is(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: field}, unix.IPPROTO_UDP)
	icmp := is(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: field}, unix.IPPROTO_ICMP)
	ipv4 := is(&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: field}, unix.NFPROTO_IPV4)
	reply := is(&expr.Ct{Key: expr.CtKeyDIRECTION, Register: field}, directionReply)
	daddr := load(afterName, expr.PayloadBaseNetworkHeader, destinationAddressOffset, 4)
	proto := func(at uint32) []expr.Any { return []expr.Any{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: at}} }
	portAt := func(at uint32) []expr.Any {
		return load(at, expr.PayloadBaseTransportHeader, destinationPortOffset, 2)
	}
	// A rule loads parts of the packet into consecutive registers, and looks them up in a set as one key.
	return map[string][][][]expr.Any{
		"input": {
			// Frames of encrypted networks must come from the mesh.
			{udp, portAt(field), in(guarded), from(field), portAt(afterName), notIn(admitted), drop},
			// The remaining rules only concern internal networks and a confined mesh.
			{from(field), notIn(internal), notIn(confined), accept},
			{reply, accept}, // to connections of the host: health checks, and those that it forwards to tasks
			{from(field), in(confined), icmp, accept},
			{from(field), proto(afterName), portAt(afterName + 1), in(exposed), accept},
			{ipv4, from(field), daddr, proto(afterName + 1), portAt(afterName + 2), in(open), accept},
			{drop},
		},
		"forward": {
			// Nothing enters or leaves an internal network, and a confined mesh leads no further than this host.
			{from(field), to(afterName), in(within), accept},
			{from(field), in(internal), drop},
			{to(field), in(internal), drop},
			{from(field), in(confined), drop},
		},
	}
}

// The kernel's registers have 4 bytes each, so a device name takes four of them.
const (
	field     = 8         // the first register (NFT_REG32_00)
	afterName = field + 4 // the one that follows a device name in field
)

const (
	sourceAddressOffset      = 12 // in an IPv4 header
	destinationAddressOffset = 16 // in an IPv4 header
	destinationPortOffset    = 2  // in a TCP or UDP header
	directionReply           = 1  // IP_CT_DIR_REPLY
)
