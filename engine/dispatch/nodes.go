package dispatch

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// nodes holds the nodes' addresses and which nodes are silent. version counts the changes; 0: not set yet.
type nodes struct {
	all     map[string]nodeRow
	version int
	removed int // version since which no node was removed
}

type nodeRow struct {
	row     *api.Node // what the rest was made from, with suspect
	node    *api.EndpointNode
	version int // of the last change
}

// set takes a node, and reports whether others have to know it.
func (n *nodes) set(row *api.Node, suspect bool) (changed bool) {
	old := n.all[row.Id]
	if old.row == row && old.node.Suspect == suspect {
		return false
	}
	now := nodeRow{row, endpointNode(row, suspect), old.version}
	if changed = !proto.Equal(now.node, old.node); changed {
		now.version = n.version + 1
	}
	if n.all == nil {
		n.all = map[string]nodeRow{}
	}
	n.all[row.Id] = now
	return changed
}

// since returns the nodes that changed after a version, or all if a node was removed since.
func (n *nodes) since(version int) (changed []*api.EndpointNode, all bool) {
	if all = version < max(n.removed, 1); all {
		version = 0
	}
	for _, row := range n.all {
		if row.version > version {
			changed = append(changed, row.node)
		}
	}
	slices.SortFunc(changed, func(a, b *api.EndpointNode) int { return cmp.Compare(a.Id, b.Id) })
	return changed, all
}

// silence is a node with whether its heartbeats are missing.
type silence struct {
	*api.Node
	suspect bool
}

// setNodes replaces the nodes and, if they changed, wakes all sessions.
func (d *Dispatcher) setNodes(all []silence) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := &d.nodes
	changed := n.version == 0
	for _, s := range all {
		changed = n.set(s.Node, s.suspect) || changed
	}
	if len(n.all) > len(all) {
		stays := map[string]bool{}
		for _, s := range all {
			stays[s.Id] = true
		}
		for id := range n.all {
			if !stays[id] {
				delete(n.all, id)
			}
		}
		changed, n.removed = true, n.version+1
	}
	if !changed {
		return
	}
	n.version++
	for _, s := range d.sessions {
		s.news.Set()
	}
}
