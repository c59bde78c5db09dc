package volume

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// A host that joins again has a new node id, while its rows still name the old one. This file moves them to the new id.
// For example, node a is removed, and its host joins as b. It reports shop/data with the same mark (the identity of the
// directory) as the row on a. So the row moves to b, and the tasks that waited for it start there.
//
// A wrong match would give tasks the wrong data, so nothing is moved in case of doubt. There are three ways in:
//
//   - discover calls findEarlierRow and rebind for each reported copy that has no row.
//   - Observe calls followNamesakes for the rows that agents can't find by themselves, such as folders.
//   - The leader's loop calls recognize, for copies that were reported while the old node still counted as up.

// unreachableCopies returns the rows of a volume whose nodes are down or removed.
func (e *edit) unreachableCopies(id string) []*api.Volume {
	return filter(e.view.Copies(id), func(c *api.Volume) bool { return !isNodeUp(e.view, c.NodeId) })
}

// findEarlierRow returns the row that a reported copy had under an earlier id of its host, or nil if there is any
// doubt.
func (e *edit) findEarlierRow(node *api.Node, found *api.HostVolume, unreachable []*api.Volume) *api.Volume {
	// A row that this edit has touched may already belong to another reported copy.
	candidates := filter(unreachable, func(c *api.Volume) bool {
		return c.NodeId != node.Id && IdentityOf(c) == IdentityOfHeld(found) && !e.isTouched(c.Key())
	})
	matches := e.bestMatches(node, found, candidates)
	if len(matches) != 1 {
		return nil
	}
	row := matches[0]
	switch {
	case row.Busy():
		return nil // an operation, such as a recovery, has to end first
	case found.Empty && hadFiles(row):
		return nil // it may be the same host, but it isn't the data
	case needsAdoption(row, found) && !row.Unowned:
		return nil // the row's copy had the cluster's labels, and the reported one has none
	}
	return row
}

// bestMatches returns the candidates with the strongest evidence of being a reported copy: the same mark, or else a
// removed node with the same name, or else that no other row could be meant.
func (e *edit) bestMatches(node *api.Node, found *api.HostVolume, candidates []*api.Volume) []*api.Volume {
	sameMark := filter(candidates, func(c *api.Volume) bool { return c.Mark != "" && c.Mark == found.Mark })
	if len(sameMark) > 0 {
		// The host may have been back before, and its copy got a second row while the first was busy.
		return prefer(sameMark, func(c *api.Volume) bool { return isLive(c) && len(c.Slots) > 0 })
	}
	sameName := filter(candidates, func(c *api.Volume) bool {
		return e.view.Node(c.NodeId) == nil && c.NodeName == node.Name
	})
	if len(sameName) > 0 {
		return prefer(sameName, isLive)
	}
	if len(candidates) != 1 {
		return nil
	}
	only := candidates[0]
	if only.InTrash() || only.PerNode { // any host may have a copy of a global service's volume
		return nil
	}
	// joinedAfter is false for a node that is down but not removed, so only the mark can match the rows of that node.
	if !e.joinedAfter(node, only.NodeId) || e.isOtherHost(node, only.NodeId) {
		return nil
	}
	return candidates
}

// joinedAfter reports whether a node has joined after a removed one was last up. Otherwise they are two hosts, and the
// node's copy is other data, such as an older release has left behind.
func (e *edit) joinedAfter(node *api.Node, removed string) bool {
	return slices.ContainsFunc(e.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		return gone.Id == removed && !node.CreatedAt.AsTime().Before(lastUp(gone))
	})
}

// lastUp returns when a removed node went down, or when it was removed if it was up until then.
func lastUp(gone *api.RemovedNode) time.Time {
	if gone.DownSince != nil {
		return gone.DownSince.AsTime()
	}
	return gone.At.AsTime()
}

// isOtherHost reports whether a node has the name of another removed node than this one, and so is probably that host.
func (e *edit) isOtherHost(node *api.Node, removed string) bool {
	return slices.ContainsFunc(e.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		return gone.Id != removed && gone.Name == node.Name
	})
}

// rebind gives a row to the node that holds its data. Apply has the slots follow.
func (e *edit) rebind(old *api.Volume, node *api.Node, found *api.HostVolume) {
	row := e.modify(old)
	if row.PerNode && row.NodeName != node.Name { // the slots of global services are named after the old node
		row.Slots = nil
	}
	e.place(row, node)
	updateFromReport(row, found)
	if row.InTrash() {
		e.restartExpiry(row) // the copy was out of reach, so it gets its whole time in the trash again
	}
	e.followHost(old.NodeId, node) // the match has identified the host, so its other rows come along
}

// followNamesakes treats the removed nodes with the name of a node as earlier ids of its host, newest first.
func (e *edit) followNamesakes(node *api.Node) {
	for _, gone := range slices.Backward(e.view.Cluster().GetRemoved()) {
		if gone.Name == node.Name {
			e.followHost(gone.Id, node)
		}
	}
}

// followHost gives a node those rows of an earlier id that no report could lead to: folders, external and former
// volumes, which an agent only looks for if it has their rows, and volumes that were never created. If the data isn't
// there after all, the agent starts no task on it, and reports it as missing.
func (e *edit) followHost(earlierID string, node *api.Node) {
	for _, old := range e.view.VolumesAt(earlierID) {
		if old.NodeId == earlierID && e.mayFollowHost(old, node) {
			e.relocate(e.modify(old), node)
		}
	}
}

// mayFollowHost reports whether a row can go to the new id of its host without a report of its data.
func (e *edit) mayFollowHost(old *api.Volume, node *api.Node) bool {
	switch {
	case old.InTrash() || old.Busy() || e.isTouched(old.Key()):
		return false
	case e.hasCopyOn(old.Id, node.Id):
		return false // a node has only one live copy
	case isNamedByOrch(old) && (old.Exists || old.Unowned):
		return false // it was seen on disk under a name of orch's, so the node reports it if it has it
	case old.PerNode && old.NodeName != node.Name:
		return false // the slots of global services go by the node's name
	}
	return true
}

// relocate says that a node has the data of a row, without a report that shows it. A row with data needs some mark, or
// an empty directory on that node would be accepted in its place.
func (e *edit) relocate(row *api.Volume, node *api.Node) {
	e.place(row, node)
	if row.Exists && row.Mark == "" {
		row.Mark = unknownMark
	}
}

// recognize handles hosts that joined again before their earlier nodes went down or were removed. Their copies got new
// rows then, which are strays: rows of managed volumes that are on disk, but that no slot has taken. It replaces each
// such stray with the copy's earlier row.
func recognize(v state.View, now time.Time) (commands []*api.Command) {
	if len(v.Cluster().GetRemoved()) == 0 && v.NodesDown() == 0 {
		return nil
	}
	e := newEdit(v, now)
	unreachable := map[string][]*api.Volume{} // the cache of unreachableCopies
	for _, stray := range v.StrayVolumes() {
		node := v.Node(stray.NodeId)
		if node.GetStatus() != api.NodeUp || stray.Busy() {
			continue
		}
		if _, known := unreachable[stray.Id]; !known {
			unreachable[stray.Id] = e.unreachableCopies(stray.Id)
		}
		found := &api.HostVolume{ // as its node has reported it
			Id: stray.Id, Runtime: stray.Runtime, Generation: stray.Generation, Mark: stray.Mark, Empty: stray.Empty,
			Unowned: stray.Unowned || stray.Adopted, // an adopted copy still has no labels
		}
		// Both changes must be in one entry. If that is full, the next call handles the remaining strays.
		old := e.findEarlierRow(node, found, unreachable[stray.Id])
		if old != nil && len(e.touched) < maxBatch {
			e.delete(stray)
			e.rebind(old, node, found)
		}
	}
	if c := e.change(); c != nil {
		commands = append(commands, Command(c))
	}
	return commands
}
