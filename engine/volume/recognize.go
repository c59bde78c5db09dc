package volume

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// A host that joins again has a new id. Its rows are recognized by the data that it reports.

// unknownMark differs from the mark of every folder, so an empty one isn't taken for the data of a row that has it.
const unknownMark = "unknown"

// awayCopies returns the rows of a volume whose nodes are down or removed.
func (e *edit) awayCopies(id string) []*api.Volume {
	return slices.DeleteFunc(e.view.Copies(id), func(c *api.Volume) bool {
		return e.view.Node(c.NodeId).GetStatus() == api.NodeUp
	})
}

// former returns the one of the away rows whose data a node holds, or nil. The evidence is, from the strongest: the
// same mark; the name of a removed node; or that no other row could be meant.
func (e *edit) former(n *api.Node, h *api.HostVolume, away []*api.Volume) *api.Volume {
	candidates := filter(away, func(c *api.Volume) bool {
		return c.NodeId != n.Id && IdentityOf(c) == IdentityOfHeld(h) && !e.has(c.Key())
	})
	isRemoved := func(c *api.Volume) bool { return e.view.Node(c.NodeId) == nil }
	for _, fits := range []func(*api.Volume) bool{
		func(c *api.Volume) bool { return c.Mark != "" && c.Mark == h.Mark },
		func(c *api.Volume) bool { return isRemoved(c) && c.NodeName == n.Name && !c.InTrash() },
		func(c *api.Volume) bool { return isRemoved(c) && c.NodeName == n.Name },
		func(c *api.Volume) bool {
			return len(candidates) == 1 && !c.InTrash() && !c.PerNode && e.joinedAfter(n, c.NodeId) &&
				!e.isOtherHost(n, c.NodeId)
		},
	} {
		found := filter(candidates, fits)
		if len(found) == 0 {
			continue
		}
		// The host may have been back before, and its copy got a second row while the first was busy.
		used := filter(found, func(c *api.Volume) bool { return len(c.Slots) > 0 && !c.InTrash() })
		if len(used) == 1 && used[0].Mark != "" && used[0].Mark == h.Mark {
			found = used
		}
		c := found[0]
		if len(found) > 1 || c.Busy() || h.Empty && c.Exists && !c.Empty || h.Unowned && !c.Adopted && !c.Unowned {
			return nil
		}
		return c
	}
	return nil
}

// joinedAfter reports whether a node has joined after a removed one was last up. Otherwise they are two hosts, and the
// node's copy is other data, such as an older release has left behind.
func (e *edit) joinedAfter(n *api.Node, removed string) bool {
	return slices.ContainsFunc(e.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		return gone.Id == removed && !n.CreatedAt.AsTime().Before(cmp.Or(gone.DownSince, gone.At).AsTime())
	})
}

// isOtherHost reports whether a node has the name of another removed node than this one, and so is probably that host.
func (e *edit) isOtherHost(n *api.Node, removed string) bool {
	return slices.ContainsFunc(e.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		return gone.Id != removed && gone.Name == n.Name
	})
}

// rebind gives a row to the node that holds its data. Apply has the slots follow.
func (e *edit) rebind(old *api.Volume, n *api.Node, h *api.HostVolume) {
	row := e.row(old)
	if row.PerNode && row.NodeName != n.Name { // they are named after the node
		row.Slots = nil
	}
	e.place(row, n)
	if see(row, h); row.InTrash() {
		e.keepAgain(row)
	}
	e.followHost(old.NodeId, n)
}

// followName lets a node inherit from the removed ones with its name.
func (e *edit) followName(n *api.Node) {
	for _, gone := range slices.Backward(e.view.Cluster().GetRemoved()) {
		if gone.Name == n.Name {
			e.followHost(gone.Id, n)
		}
	}
}

// followHost gives a node those rows of its former id that no report could lead to: folders, external and former
// volumes, which an agent only looks for if it has their rows, and volumes that were never created. If the data isn't
// there after all, the agent starts no task on it, and reports it as missing.
func (e *edit) followHost(former string, n *api.Node) {
	for _, old := range e.view.VolumesAt(former) {
		switch {
		case old.NodeId != former, old.InTrash(), old.Busy(), e.has(old.Key()), e.hasCopyOn(old.Id, n.Id):
		case isListed(old) && (old.Exists || old.Unowned), old.PerNode && old.NodeName != n.Name:
		default:
			e.relocate(e.row(old), n)
		}
	}
}

// isListed reports whether an agent reports a copy even without its row.
func isListed(row *api.Volume) bool { return row.Kind == api.VolumeManaged && row.Former == "" }

// relocate says that a node has the data of a row, without a report that shows it.
func (e *edit) relocate(row *api.Volume, n *api.Node) {
	if e.place(row, n); row.Exists {
		row.Mark = cmp.Or(row.Mark, unknownMark)
	}
}

// recognize returns the changes for copies that were reported before their former nodes went down or were removed.
func recognize(v state.View, now time.Time) (commands []*api.Command) {
	if len(v.Cluster().GetRemoved()) == 0 && v.NodesDown() == 0 {
		return nil
	}
	e, away := newEdit(v, now), map[string][]*api.Volume{}
	for _, stray := range v.StrayVolumes() {
		n := v.Node(stray.NodeId)
		if n.GetStatus() != api.NodeUp || stray.Busy() {
			continue
		}
		if _, known := away[stray.Id]; !known {
			away[stray.Id] = e.awayCopies(stray.Id)
		}
		h := &api.HostVolume{
			Id: stray.Id, Runtime: stray.Runtime, Generation: stray.Generation, Mark: stray.Mark, Empty: stray.Empty,
			Unowned: stray.Unowned || stray.Adopted,
		}
		if old := e.former(n, h, away[stray.Id]); old != nil && len(e.keys) < maxBatch {
			e.delete(stray)
			e.rebind(old, n, h)
		}
	}
	if c := e.change(); c != nil {
		commands = append(commands, Command(c))
	}
	return commands
}

// filter returns the rows that fit, and leaves the list as it is.
func filter(rows []*api.Volume, fits func(*api.Volume) bool) []*api.Volume {
	return slices.DeleteFunc(slices.Clone(rows), func(row *api.Volume) bool { return !fits(row) })
}
