package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/api/resume"
)

// nodes is the part of the endpoint table with the nodes' addresses, and which nodes are silent. All nodes get it.
type nodes struct {
	all map[string]nodeRow // by node id
	sum uint64             // of the digests of all rows

	// Since the last call of take:
	changed []*api.EndpointNode
	removed bool

	// These are cached until a row changes:
	frame     packed.Frame // all rows
	stampOnly packed.Frame // for nodes that have all rows already
}

type nodeRow struct {
	from   nodeLiveness // what it was built from
	node   *api.EndpointNode
	digest uint64
}

// nodeLiveness is a node, and whether it is suspect: down, or late with a heartbeat.
type nodeLiveness struct {
	*api.Node
	suspect bool
}

// set replaces the nodes, and records what that changes.
func (n *nodes) set(all []nodeLiveness) {
	next := make(map[string]nodeRow, len(all))
	remaining := 0 // how many of the old nodes are still there
	n.sum = 0
	for _, node := range all {
		old, isKnown := n.all[node.Id] // for a new node, old is zero, and so differs in both tests below
		if isKnown {
			remaining++
		}
		current := old
		if old.from != node { // comparing pointers is enough, because a row that changes is replaced
			endpoint := endpointNode(node.Node, node.suspect)
			current = nodeRow{from: node, node: endpoint, digest: resume.Sum(encode(endpoint))}
		}
		if current.digest != old.digest { // the table has only a few of a node's fields
			n.changed = append(n.changed, current.node)
			n.frame, n.stampOnly = nil, nil
		}
		next[node.Id] = current
		n.sum += current.digest
	}
	if remaining < len(n.all) {
		n.removed = true
		n.frame, n.stampOnly = nil, nil
	}
	n.all = next
}

// take returns the changes since the last call, or nil if there are none.
func (n *nodes) take() packed.Frame {
	changed, removed := n.changed, n.removed
	n.changed, n.removed = nil, false
	switch {
	case removed: // only the whole list can say that a node is gone
		return n.whole()
	case changed != nil:
		return frameOf(&api.Endpoints{Nodes: changed, Stamps: []*api.Stamp{n.stamp()}})
	}
	return nil
}

// whole returns all nodes. NodesChanged tells an agent to replace its list with them.
func (n *nodes) whole() packed.Frame {
	if n.frame == nil {
		m := &api.Endpoints{NodesChanged: true, Stamps: []*api.Stamp{n.stamp()}}
		for _, id := range slices.Sorted(maps.Keys(n.all)) {
			m.Nodes = append(m.Nodes, n.all[id].node)
		}
		n.frame = frameOf(m)
	}
	return n.frame
}

// stamp returns the digest of the nodes. They are part 0 of the table.
func (n *nodes) stamp() *api.Stamp { return &api.Stamp{Digest: n.sum} }

// resume returns the frame that starts a full update. A node that reconnects offers the digests (stamps) of what it
// has. If its list of nodes is still current, it only gets the stamp back, and otherwise the whole list.
func (n *nodes) resume(offered stamps) packed.Frame {
	if !offered.has(n.stamp()) {
		return n.whole()
	}
	if n.stampOnly == nil {
		n.stampOnly = frameOf(&api.Endpoints{Stamps: []*api.Stamp{n.stamp()}})
	}
	return n.stampOnly
}
