// Package nat decides how nodes reach each other if some are behind NAT. It is pure: all its
// functions take and return values.
//
// A node behind NAT can connect to nodes that aren't, but they can only answer. So it is in the
// mesh with all of them, keeps its NAT's mappings alive, and is reached through the mesh alone.
// Nodes behind the same NAT reach each other at their own addresses. Between nodes behind
// different NATs a mesh relay forwards datagrams: a node that both reach, if one has the label.
package nat

import (
	"hash/fnv"
	"net"
	"slices"

	"orch/engine/api"
)

// Nodes holds the cluster's nodes by id.
type Nodes map[string]*api.EndpointNode

// IsBetween reports whether there is a NAT between two nodes.
func IsBetween(a, b *api.EndpointNode) bool { return a.GetBehind() != b.GetBehind() }

// CanJoinMesh reports whether a node can take part in the mesh.
func CanJoinMesh(n *api.EndpointNode) bool { return n.GetMeshKey() != "" && n.GetMeshAddress() != "" }

// Endpoint returns the address to which a node sends the mesh's datagrams for another, or "" if
// only the other one can start a handshake. ok is false if neither can.
func (all Nodes) Endpoint(self, other *api.EndpointNode) (address string, ok bool) {
	switch {
	case other.GetBehind() == "" || !IsBetween(self, other):
		return other.GetMeshEndpoint(), true
	case self.GetBehind() == "":
		return "", true
	}
	r := all.meshRelay(self, other)
	return r.GetRelay(), r != nil
}

// meshRelay returns the mesh relay between two nodes, which is the same for both, or nil.
func (all Nodes) meshRelay(a, b *api.EndpointNode) (best *api.EndpointNode) {
	pair := min(a.Id, b.Id) + " " + max(a.Id, b.Id) + " "
	weight := func(n *api.EndpointNode) uint64 { // the highest one wins (rendezvous hashing)
		h := fnv.New64a()
		h.Write([]byte(pair + n.Id))
		return h.Sum64()
	}
	isBetter := func(n, than *api.EndpointNode) bool {
		if n.Suspect != than.Suspect {
			return !n.Suspect // a relay whose heartbeats are missing is the last resort
		}
		return weight(n) > weight(than)
	}
	for _, n := range all {
		if isMeshRelay(n) && (best == nil || isBetter(n, best)) {
			best = n
		}
	}
	return best
}

// isMeshRelay reports whether a node can be a mesh relay: it has the label, and all nodes reach it.
func isMeshRelay(n *api.EndpointNode) bool {
	return n.GetRelays() && n.GetBehind() == "" && n.GetRelay() != ""
}

// Forwarded returns the sorted mesh keys of the nodes between which a node forwards, or nil if it
// isn't a mesh relay.
func (all Nodes) Forwarded(self *api.EndpointNode) (keys []string) {
	if !isMeshRelay(self) {
		return nil
	}
	for _, n := range all {
		if n.Behind != "" && CanJoinMesh(n) {
			keys = append(keys, n.MeshKey)
		}
	}
	slices.Sort(keys)
	return keys
}

// Relays returns the addresses at which a node reaches the relays of all nodes, by id; "" if it
// doesn't reach one.
func (all Nodes) Relays(node string) map[string]string {
	relays := make(map[string]string, len(all))
	for id, n := range all {
		relays[id] = all.relay(all[node], n)
	}
	return relays
}

func (all Nodes) relay(self, other *api.EndpointNode) string {
	if other.GetRelay() == "" || other.GetBehind() == "" || !IsBetween(self, other) {
		return other.GetRelay()
	}
	// The other node is behind a NAT, so its relay can only be reached through the mesh.
	if !CanJoinMesh(self) || !CanJoinMesh(other) {
		return ""
	}
	_, ok := all.Endpoint(self, other)
	_, port, err := net.SplitHostPort(other.Relay)
	if !ok || err != nil {
		return ""
	}
	return net.JoinHostPort(other.MeshAddress, port)
}

// Address returns the address of the NAT that a host is behind, or "" if it isn't behind one.
// seen is the address from which an engine sees the host, advertised are those that its
// advertised name resolves to, own those of its links.
func Address(seen string, advertised []string, own []net.Addr) string {
	ip := net.ParseIP(seen)
	if ip == nil || ip.IsLoopback() {
		return ""
	}
	is := func(text string) bool { return ip.Equal(net.ParseIP(text)) }
	has := func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	}
	if slices.ContainsFunc(advertised, is) || slices.ContainsFunc(own, has) {
		return ""
	}
	return ip.String()
}
