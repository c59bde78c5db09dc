package simtest

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// This file follows the entries of the log. The oracle doesn't believe a row just because the engine has changed it. It
// verifies a committed move and an automatic return to a snapshot against the disks. It accepts what an operator has
// asked for, such as a restore. Any other change of a row leaves its expectations as they are, so a wrong one is caught
// when a task starts.

// rowChange is what an entry does to the row of a copy. One of the two may be nil.
type rowChange struct{ before, after *api.Volume }

// isCurrent reports whether a row exists, and is not in the trash.
func isCurrent(row *api.Volume) bool { return row != nil && !row.InTrash() }

// commitsOperation reports whether the entry switches the row to the result of its move, import or restore.
func (c rowChange) commitsOperation() bool {
	return c.after.GetOperation().Committed() && c.before.Busy() && !c.before.Operation.Committed()
}

// Committed takes note of an entry. isAsked reports whether the change of a row is what an operator has asked for.
func (o *Oracle) Committed(deltas []state.Delta, isAsked func(*api.Volume) bool) {
	rollsDataBack := false
	for _, d := range deltas {
		o.noteDelta(d)
		before, after := rowsOf[*api.Volume](d)
		// A snapshot becomes the current copy although no operator has asked for it: a failed release rolls back.
		if state.VolumeSnapshotOf(before) != nil && isCurrent(after) && !isAsked(after) {
			o.checkRollback(before)
			rollsDataBack = true
		}
	}
	for _, c := range rowChanges(deltas) {
		switch {
		case c.commitsOperation() && c.after.Operation.Kind == api.OperationMove:
			o.checkMove(c.before, c.after)
		case c.commitsOperation(): // an import, a restore or a recovery is meant to replace the data
			o.acceptDecision(c)
		case rollsDataBack: // checkRollback has judged the whole entry
			o.acceptDecision(c)
		case isAsked(cmp.Or(c.after, c.before)), o.isDisplaced(c): // an operator's command, or a side effect of a drain
			o.acceptDecision(c)
		}
	}
	// The tasks placed so far, including in this entry, were planned while the service was still declared. So they may
	// write beside its tasks.
	if slices.ContainsFunc(deltas, removesService) {
		clear(o.isPlacedByCurrentPlaybook)
	}
}

// rowChanges returns an entry's changes to copies. It may replace a copy by another with the same name, and the old one
// has to be given up before the new one is chosen. So the rows that end up deleted or in the trash come first.
func rowChanges(deltas []state.Delta) []rowChange {
	var dropped, current []rowChange
	for _, d := range deltas {
		before, after := rowsOf[*api.Volume](d)
		if isCurrent(after) {
			current = append(current, rowChange{before, after})
		} else if before != nil || after != nil {
			dropped = append(dropped, rowChange{before, after})
		}
	}
	return slices.Concat(dropped, current)
}

func removesService(d state.Delta) bool {
	before, after := rowsOf[*api.Service](d)
	return after.GetRemoved() && !before.GetRemoved()
}

// rowsOf returns the two sides of a delta. Both are nil if it is about another kind of row.
func rowsOf[Row any](d state.Delta) (before, after Row) {
	before, _ = d.Before.(Row)
	after, _ = d.After.(Row)
	return before, after
}

// noteDelta takes note of a change to a node, a stack, a task or a service.
func (o *Oracle) noteDelta(d state.Delta) {
	if before, after := rowsOf[*api.Node](d); before != nil && after == nil {
		o.noteRemovedHost(before.Name)
	}
	if stack := stackWithChangedPlaybook(d); stack != "" {
		// The playbook has changed, so earlier placements can no longer be judged by it: neither a slot's choice of its
		// first copy, nor whom a task replaces.
		o.exemptPlacements(func(volume string) bool { return strings.HasPrefix(volume, stack+"/") })
		clear(o.isPlacedByCurrentPlaybook)
	}
	if before, after := rowsOf[*api.Task](d); after.GetNodeId() != "" && before.GetNodeId() == "" {
		o.notePlacement(after)
	}
	if mayDropMounts(rowsOf[*api.Service](d)) {
		o.allowLossOfGlobalFolders()
	}
}

// stackWithChangedPlaybook returns the name of a stack that has got a release, is being rolled back, or was stopped or
// removed.
func stackWithChangedPlaybook(d state.Delta) string {
	if before, after := rowsOf[*api.Release](d); after != nil {
		endsBadly := before.GetOutcome() != after.Outcome && after.Outcome != api.OutcomeSucceeded
		beginsOrTurnsBack := before.GetPhase() != after.Phase
		if beginsOrTurnsBack || endsBadly {
			return after.Stack
		}
	}
	if _, after := rowsOf[*api.Stack](d); after.GetStopped() || after.GetRemoved() {
		return after.Name
	}
	return ""
}

// mayDropMounts reports whether a service is being removed, or changes its version.
func mayDropMounts(before, after *api.Service) bool {
	isUpdating := after.GetStableVersion() != "" && after.Version != after.StableVersion
	changesVersion := before != nil && before.Version != after.GetVersion()
	return after.GetRemoved() || isUpdating || changesVersion
}

// noteRemovedHost notes that a host has left the cluster. Tasks may start without its unowned copies, unless the leader
// has heard that they have data.
func (o *Oracle) noteRemovedHost(host string) {
	o.removedHosts[host] = true
	o.allowLossOfGlobalFolders()
	for _, d := range o.datasets {
		if d.copy.Host == host && d.copy.Unowned && !d.isKnownToLeader {
			d.mayBeLost = true
		}
	}
}

// allowLossOfGlobalFolders notes that services or nodes have changed. The cluster may then forget the folders that only
// global services have used, because those return to every node anyway.
func (o *Oracle) allowLossOfGlobalFolders() {
	for _, d := range o.datasets {
		if isUnmanaged(d.copy) && !slices.ContainsFunc(d.slots, isNumberedSlot) {
			d.mayBeLost = true
		}
	}
}

// isDisplaced reports whether a copy that no slot has is set aside for good, to make way for one from a drained node.
func (o *Oracle) isDisplaced(c rowChange) bool {
	row := c.after
	entersTrash := isCurrent(c.before) && row != nil && row.InTrash()
	if !entersTrash || row.Trash.Until != nil { // without Until, it stays in the trash until an operator acts
		return false
	}
	for _, d := range o.datasetsOf(row.Id) {
		if d.copy.Host == row.NodeName && slices.ContainsFunc(d.slots, o.isDeclared) {
			return false
		}
	}
	v := o.world.State.View()
	return slices.ContainsFunc(v.Copies(row.Id), func(other *api.Volume) bool {
		isArriving := other.Busy() && other.Operation.Target == row.NodeId
		return isArriving && v.Node(other.NodeId).GetAvailability() == api.NodeDrain
	})
}
