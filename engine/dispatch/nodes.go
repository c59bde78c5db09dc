package dispatch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/api/resume"
)

// nodeList is the part of the endpoint table with the nodes' addresses, and which nodes are silent. All nodes get it.
type nodeList struct {
	all    map[string]nodeRow // by node id
	digest uint64             // the sum of their digests

	// Since the last call of takeChanges:
	changed    []*api.EndpointNode
	hasRemoval bool

	// These are valid until a row changes:
	cachedFull  packed.Frame // all rows
	cachedStamp packed.Frame // for nodes that have all rows already
}

type nodeRow struct {
	source nodeLiveness // what it was built from
	node   *api.EndpointNode
	digest uint64
}

// nodeLiveness is a node, and whether it is suspect: down, or late with a heartbeat.
type nodeLiveness struct {
	*api.Node
	suspect bool
}

// set replaces the nodes, and records what that changes.
func (n *nodeList) set(all []nodeLiveness) {
	next := make(map[string]nodeRow, len(all))
	remaining := 0 // how many of the old nodes are still there
	n.digest = 0
	for _, node := range all {
		old, isKnown := n.all[node.Id] // for a new node, old is zero, and so differs in both tests below
		if isKnown {
			remaining++
		}
		current := old
		if old.source != node { // comparing pointers is enough, because a row that changes is replaced
			endpoint := endpointNode(node.Node, node.suspect)
			current = nodeRow{source: node, node: endpoint, digest: resume.Sum(encode(endpoint))}
		}
		if current.digest != old.digest { // the table has only a few of a node's fields
			n.changed = append(n.changed, current.node)
			n.cachedFull, n.cachedStamp = nil, nil
		}
		next[node.Id] = current
		n.digest += current.digest
	}
	if remaining < len(n.all) {
		n.hasRemoval = true
		n.cachedFull, n.cachedStamp = nil, nil
	}
	n.all = next
}

// takeChanges returns the changes since the last call, or nil if there are none.
func (n *nodeList) takeChanges() packed.Frame {
	changed, hasRemoval := n.changed, n.hasRemoval
	n.changed, n.hasRemoval = nil, false
	switch {
	case hasRemoval: // only the whole list can say that a node is gone
		return n.fullFrame()
	case changed != nil:
		return frameOf(&api.Endpoints{Nodes: changed, Stamps: []*api.Stamp{n.stamp()}})
	}
	return nil
}

// fullFrame returns all nodes. NodesChanged tells an agent to replace its list with them.
func (n *nodeList) fullFrame() packed.Frame {
	if n.cachedFull == nil {
		m := &api.Endpoints{NodesChanged: true, Stamps: []*api.Stamp{n.stamp()}}
		for _, id := range slices.Sorted(maps.Keys(n.all)) {
			m.Nodes = append(m.Nodes, n.all[id].node)
		}
		n.cachedFull = frameOf(m)
	}
	return n.cachedFull
}

// stamp returns the digest of the nodes. They are part 0 of the table.
func (n *nodeList) stamp() *api.Stamp { return &api.Stamp{Digest: n.digest} }

// firstFrame returns the frame that starts a full update. A node that reconnects offers the digests (stamps) of what it
// has. If its list of nodes is still current, it only gets the stamp back, and otherwise the whole list.
func (n *nodeList) firstFrame(offered stamps) packed.Frame {
	if !offered.has(n.stamp()) {
		return n.fullFrame()
	}
	if n.cachedStamp == nil {
		n.cachedStamp = frameOf(&api.Endpoints{Stamps: []*api.Stamp{n.stamp()}})
	}
	return n.cachedStamp
}
