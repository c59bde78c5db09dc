package state

import (
	"encoding/binary"
	"hash/fnv"
	"math/bits"
	"net/netip"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Addresses in networks across hosts are allocated here, in Apply: so they are
// allocated once, and every engine knows them. The search for a free subnet starts
// at a hash of the cluster's id, so that several clusters on one host rarely collide.

var (
	// pool is the range from which networks without a subnet of their own are allocated; its first
	// /16 holds the nodes' addresses in the mesh.
	pool     = netip.MustParsePrefix("10.192.0.0/10")
	meshPool = spec.MeshRange
)

const (
	// subnetBits is the length of a network's prefix, unless it needs more addresses.
	subnetBits = 20
	// vniCount is the number of VXLAN network identifiers (VNIs), which have 24 bits.
	vniCount = 1 << 24
	// minPrefixLength and maxPrefixLength bound a subnet that a playbook sets: /8 is the largest, and /29 the smallest.
	minPrefixLength = 8
	maxPrefixLength = 29
)

// freeVNI returns a VNI for a new network that none of the others has. It is never 0.
func (w *writer) freeVNI(id string, others []*api.Network) uint32 {
	taken := map[uint32]bool{}
	for _, other := range others {
		taken[other.Vni] = true
	}
	vni := uint32(w.hashOf(id) % vniCount)
	for vni == 0 || taken[vni] {
		vni = (vni + 1) % vniCount
	}
	return vni
}

// declaredSubnet returns the subnet that a playbook sets for a network. It must overlap no network and no route.
// Package spec has already refused the mesh's range and other reserved ones (engine/spec/subnet.go).
func declaredSubnet(n *api.NetworkSpec, taken []takenSubnet) (string, error) {
	subnet, err := netip.ParsePrefix(n.Subnet)
	isIPv4 := err == nil && subnet.Addr().Is4()
	if !isIPv4 || subnet.Bits() < minPrefixLength || subnet.Bits() > maxPrefixLength {
		return "", refuse(Invalid, "network %q: subnet must be an IPv4 network from /%d to /%d, not %q",
			n.Name, minPrefixLength, maxPrefixLength, n.Subnet)
	}
	for _, t := range taken {
		if t.prefix.Overlaps(subnet) {
			return "", refuse(InUse, "network %q: subnet %s overlaps %s of %s", n.Name, subnet, t.prefix, t.owner())
		}
	}
	return subnet.Masked().String(), nil
}

// countsGlobalTasks is the command set since which a new subnet has room for the tasks of global services.
const countsGlobalTasks = 14

// subnetForServices chooses a subnet of the pool with room for the services that join a new network.
func (w *writer) subnetForServices(n *api.Network, services []*api.ServiceSpec, taken []takenSubnet) (string, error) {
	const perSlot = 2 // an update has old and new tasks side by side
	nodes, _ := w.Size()
	required := 0
	forGlobalTasks := 0
	for _, s := range services {
		if !slices.Contains(s.Task.GetNetworks(), n.Spec.Name) {
			continue
		}
		virtual := 1 + len(s.Task.Roles) // one for the service, and one for each role
		required += virtual + perSlot*int(spec.MaxReplicas(s))
		if s.Mode == api.ModeGlobal {
			forGlobalTasks += perSlot * nodes
		}
	}
	// Constraints may keep a global service off most nodes, so a lack of room for all of them refuses no release.
	if w.set >= countsGlobalTasks && forGlobalTasks > 0 {
		if subnet, err := w.subnetFromPool(n, required+forGlobalTasks, taken); err == nil {
			return subnet, nil
		}
	}
	return w.subnetFromPool(n, required, taken)
}

// subnetFromPool chooses a subnet with room for a number of addresses.
func (w *writer) subnetFromPool(n *api.Network, addresses int, taken []takenSubnet) (string, error) {
	const spare = 4 // covers the network's own address, the gateway and the broadcast address
	// That is /20 for up to 4,091 addresses, /19 for up to 8,187, and so on.
	length := min(subnetBits, 32-bits.Len(uint(addresses+spare)))
	if length < pool.Bits() {
		return "", refuse(Invalid, "network %q: %d addresses are more than a network can have", n.Spec.Name, addresses)
	}
	if subnet := freeSubnet(length, w.hashOf(n.Id), taken); subnet.IsValid() {
		return subnet.String(), nil
	}
	if route, found := widestBlockingRoute(length, taken); found {
		return "", refuse(InUse, "network %q: no subnet of %s is free, as that overlaps %s of %s: give the network a "+
			"subnet outside the route, or remove the route or a stack",
			n.Spec.Name, pool, route.prefix, route.owner())
	}
	return "", refuse(InUse, "network %q: no subnet of %s is free: remove a stack, or give the network a subnet",
		n.Spec.Name, pool)
}

// freeSubnet returns the first subnet of the pool that overlaps nothing; seed says where the search starts. If there is
// none, it returns the first one within the widest route to a gateway, as that is least likely to be in use. If there
// is none of those either, it returns the zero value.
func freeSubnet(length int, seed uint64, taken []takenSubnet) netip.Prefix {
	count := 1 << (length - pool.Bits())
	first := int(seed % uint64(count))
	var fallback, fallbackRoute netip.Prefix
	for i := range count {
		subnet := nthSubnet(pool, length, (first+i)%count)
		if subnet.Overlaps(meshPool) { // that part of the pool has the nodes' own addresses
			continue
		}
		overlap, found := worstOverlap(subnet, taken)
		if !found {
			return subnet
		}
		if !overlap.mayContain(length) {
			continue
		}
		if !fallback.IsValid() || overlap.prefix.Bits() < fallbackRoute.Bits() {
			fallback, fallbackRoute = subnet, overlap.prefix
		}
	}
	return fallback
}

// widestBlockingRoute returns the route of a host that rules out most of the pool for subnets of a prefix length. A
// route to a gateway doesn't block subnets that are narrower than it (mayContain).
func widestBlockingRoute(length int, taken []takenSubnet) (widest takenSubnet, found bool) {
	for _, t := range taken {
		if t.use == networkSubnet || !t.prefix.Overlaps(pool) || t.mayContain(length) {
			continue
		}
		if !found || t.prefix.Bits() < widest.prefix.Bits() {
			widest, found = t, true
		}
	}
	return widest, found
}

// meshAddress returns a free address for a node in the mesh, or "" if none is left.
func (w *writer) meshAddress(node string) string {
	const usable = 1<<16 - 2 // a /16 without its first and last address
	start := w.hashOf("mesh "+node) % usable
	for i := range uint64(usable) {
		address := nthAddress(meshPool, 1+int((start+i)%usable)).String()
		if w.db.Count(nodesByMeshAddress, address) == 0 {
			return address
		}
	}
	return ""
}

// hashOf returns a hash of an id that differs from cluster to cluster.
func (w *writer) hashOf(id string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(w.Cluster().GetId() + " " + id))
	sum := h.Sum64()
	return sum ^ sum>>32
}

// nthSubnet returns the n-th subnet of a prefix length in a pool.
func nthSubnet(pool netip.Prefix, length, n int) netip.Prefix {
	return netip.PrefixFrom(nthAddress(pool, n<<(32-length)), length)
}

// nthAddress returns the n-th address of a network.
func nthAddress(p netip.Prefix, n int) netip.Addr {
	b := p.Masked().Addr().As4()
	binary.BigEndian.PutUint32(b[:], binary.BigEndian.Uint32(b[:])+uint32(n))
	return netip.AddrFrom4(b)
}
