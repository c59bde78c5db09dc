package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// createRow adds a row without slots for a copy that doesn't exist yet.
func (l *Ledger) createRow(id string, d spec.Data, svc *api.Service, node string, generation uint64) *api.Volume {
	row := &api.Volume{
		Id:         id,
		Kind:       d.Kind,
		Runtime:    svc.Spec.Task.GetRuntime(),
		NodeId:     node,
		NodeName:   l.view.Node(node).GetName(),
		Generation: generation,
		OnRemove:   d.OnRemove,
		PerNode:    svc.Spec.Mode == api.ModeGlobal,
	}
	// If the volume has never existed, the agent looks for it under its former names before it creates an empty one.
	if l.copiesOf(id).isNew() {
		row.Formerly = d.Formerly
	}
	l.add(row)
	return row
}

// freeGeneration returns the generation of a new row on a node. It is 0, which has the documented name, unless other
// data with that name could be mistaken for the new copy.
func (l *Ledger) freeGeneration(id string, d spec.Data, svc *api.Service, nodeID string) uint64 {
	if d.Kind != api.VolumeManaged {
		return 0 // folders and external volumes have no generations
	}
	c := l.copiesOf(id)
	if c.hasGenerationZeroInTrash(nodeID) || c.isArrivingAt(nodeID) {
		return c.nextGeneration
	}
	node := l.view.Node(nodeID)
	if !state.KnowsRows(node) {
		return 0 // an older agent knows no other generation
	}
	mayReturn := l.copiesOnRemovedNodes(c)
	if svc.Spec.Mode == api.ModeGlobal {
		// It has a copy on each node anyway, so only a removed node with the same name matters.
		if slices.ContainsFunc(mayReturn, func(row *api.Volume) bool { return row.NodeName == node.GetName() }) {
			return c.nextGeneration
		}
		return 0
	}
	// If a generation above 0 has been given out, the generation 0 that it replaced may still be on a host.
	wasReplaced := c.nextGeneration > 1
	if wasReplaced || len(mayReturn) > 0 {
		return c.nextGeneration
	}
	return 0
}

// copiesOnRemovedNodes returns the copies that could turn up as a new one's double, if their hosts join again.
func (l *Ledger) copiesOnRemovedNodes(c *copies) (rows []*api.Volume) {
	for _, row := range c.trash {
		if blocksGenerationZero(row) && l.view.Node(row.NodeId) == nil {
			rows = append(rows, row)
		}
	}
	for _, row := range c.live {
		if row.Exists && l.view.Node(row.NodeId) == nil {
			rows = append(rows, row)
		}
	}
	return rows
}

// hasGenerationZeroInTrash reports whether a node's trash keeps a new copy from having generation 0.
func (c *copies) hasGenerationZeroInTrash(node string) bool {
	return slices.ContainsFunc(c.trash, func(row *api.Volume) bool {
		return row.NodeId == node && blocksGenerationZero(row)
	})
}

// isArrivingAt reports whether an operation, such as a move, is bringing a copy to a node.
func (c *copies) isArrivingAt(node string) bool {
	for _, row := range c.live {
		if row.Busy() && row.Operation.Target == node {
			return true
		}
	}
	return false
}

// blocksGenerationZero reports whether a row in the trash keeps a new one on its node from having generation 0. All
// do, except for a former volume that was offered with a higher generation, to leave that name free.
func blocksGenerationZero(row *api.Volume) bool { return row.Former == "" || row.Generation == 0 }
