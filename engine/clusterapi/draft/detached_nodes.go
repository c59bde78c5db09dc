package draft

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// This file finds the data that a service loses although it keeps its mount, because its tasks go to other nodes.

// lossByUnpinning returns the data that no longer ties its tasks to a node, so that they may start without it. That
// happens when a volume gets pin = False although only one node has its files.
func (c *mountCheck) lossByUnpinning(ch mountChange) detachment {
	stopsPinning := isPinning(c.old, ch.old, ch.oldMount) && !isPinning(c.next, ch.next, ch.newMount)
	if !stopsPinning || ch.next.Mode == api.ModeGlobal { // the tasks of a global service never change nodes
		return detachment{}
	}
	var lost []*api.Volume
	for _, key := range c.keysToCompare(ch.old, ch.oldMount, ch.newMount) {
		rows := filter(c.rowsAt(c.old, ch.old, ch.oldMount, key), c.mayHaveData)
		lacksCopy := func(n *api.Node) bool {
			return !slices.ContainsFunc(rows, func(row *api.Volume) bool { return row.NodeId == n.Id })
		}
		mayRunWithoutCopy := slices.ContainsFunc(c.possibleNodes(ch.next, ch.newMount, key), lacksCopy)
		if mayRunWithoutCopy && !c.hasFilesOnAllNodes(ch.next, ch.newMount, key) {
			lost = append(lost, rows...)
		}
	}
	loss := ch.detaches(mayLeaveNode, lost)
	loss.startsEmpty = true
	return loss
}

// isPinning reports whether a mount would tie a task that writes to it to a node.
func isPinning(stack *api.StackSpec, svc *api.ServiceSpec, m *api.Mount) bool {
	// The made-up task has only this mount, and without ReadOnly.
	task := &api.TaskSpec{Mounts: []*api.Mount{{Type: m.Type, Source: m.Source, Unpinned: m.Unpinned}}}
	return len(pinningData(stack, svc.Name, task)) > 0
}

// lossByConstraints returns the copies of a renamed service on the nodes that its new constraints rule out.
func (c *mountCheck) lossByConstraints(ch mountChange) detachment {
	if ch.next.Name == ch.old.Name {
		return detachment{} // checkStaysWithData refuses such constraints
	}
	if ch.old.Mode == api.ModeGlobal || ch.next.Mode == api.ModeGlobal {
		return detachment{} // its slots follow nodes, not data; see lossByGlobalPlacement
	}
	var lost []*api.Volume
	reachesSomeData := false
	for _, key := range c.keysToCompare(ch.old, ch.oldMount, ch.newMount) {
		for _, row := range c.rowsAt(c.old, ch.old, ch.oldMount, key) {
			switch node := c.view.Node(row.NodeId); {
			case node == nil:
				continue // it was removed
			case spec.Fits(ch.next, node):
				reachesSomeData = reachesSomeData || c.preventsEmptyStart(row)
			case c.belongsTo(row, ch.old) && c.mayHaveData(row):
				lost = append(lost, row)
			}
		}
	}
	loss := ch.detaches(mustLeaveNode, lost)
	loss.startsEmpty = !reachesSomeData
	return loss
}

// lossByGlobalPlacement returns the data that nothing would use, because a global service may only run on nodes without
// a copy. For example, db has its data on node a, and becomes global with a constraint that only node b meets. A
// replica would wait for its data, but the task of a global service starts on b with an empty volume.
func (c *mountCheck) lossByGlobalPlacement(svc *api.ServiceSpec, m *api.Mount) detachment {
	old := spec.Find(c.old.GetServices(), svc.Name)
	isUnchanged := old.GetMode() == api.ModeGlobal &&
		slices.Equal(old.Placement.GetConstraints(), svc.Placement.GetConstraints())
	if svc.Mode != api.ModeGlobal || m.ReadOnly || isUnchanged {
		return detachment{}
	}
	loss := detachment{cause: mustLeaveNode, service: svc, target: path.Clean(m.Target), newMount: m, startsEmpty: true}
	// The key only matters for a source such as data-{slot}, where it finds what a first replica has left.
	for _, row := range c.rowsAt(c.next, svc, m, firstSlot) {
		if n := c.view.Node(row.NodeId); n != nil && spec.Fits(svc, n) {
			if c.preventsEmptyStart(row) {
				return detachment{} // the service still gets to some of the data
			}
			continue
		}
		// A folder that only global services use, such as /var/log, is meant to differ from node to node.
		belongsToHost := row.PerNode && row.Kind == api.VolumeFolder
		if !belongsToHost && c.mayHaveData(row) {
			loss.rows = append(loss.rows, row)
		}
	}
	// A copy isn't left behind if another service of the release still mounts it.
	others := filter(c.next.Services, func(other *api.ServiceSpec) bool { return other != svc })
	loss.rows = c.notMountedBy(&api.StackSpec{Name: c.next.Name, Volumes: c.next.Volumes, Services: others}, loss.rows)
	return loss
}
