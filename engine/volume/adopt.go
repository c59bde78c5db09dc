package volume

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/prose"
)

// Adopt makes a copy the data of its volume: one that is unowned, outdated after a restore, or one of several. For a
// folder or an external volume, it also accepts a node that has no row yet, and the agent there checks it.
func Adopt(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error) {
	c := choice{edit: newEdit(v, now), by: by, replacesAll: r.Only}
	node := cmp.Or(v.NodeNamed(r.Node), v.Node(r.Node))
	// --only merges the copies that have rows, so it never means a node without one.
	if node != nil && !r.Only {
		if moved := findMovedByHand(v, r.Volume, node); moved != nil {
			return c.adoptMovedByHand(moved, node)
		}
	}
	row, err := findAdoptable(v, r)
	if err != nil {
		return nil, err
	}
	return c.adopt(row)
}

// adopt chooses the copy that an operator has named. If an operation has put that into the trash, the other volumes
// that it has replaced return too, as in Undelete. The checks at the end are about the named volume.
func (c choice) adopt(named *api.Volume) (*api.ChangeVolumes, error) {
	rows := withSameOperation(c.view, []*api.Volume{named})
	handovers, err := c.chooseAll(rows)
	if err != nil {
		return nil, err
	}
	for _, chosen := range rows {
		if chosen.Unowned {
			takeOwnership(c.modify(chosen))
		}
	}
	handovers = slices.DeleteFunc(handovers, func(h handover) bool { return h.from.Id != named.Id })
	wasUsable := isLive(named) && !needsOperator(named)
	if wasUsable && len(handovers) == 0 {
		return nil, refuse(state.InUse, "there is nothing to adopt: the copy of volume %q on node %q is the cluster's "+
			"own, and no other one is in its way", named.Id, named.NodeName)
	}
	for _, h := range handovers {
		if err := c.checkSlotsCanFollow(h, c.modify(named)); err != nil {
			return nil, err
		}
	}
	return c.change(), nil
}

// MergeWarning names the copies that stay in use although a row was adopted as the only one, or returns "". It gives
// the same result before and after the adoption.
func MergeWarning(v state.View, adopted *api.Volume) string {
	keepsCopy := func(slot string) bool { return isGlobalSlot(v, slot) && state.IsRegular(v.Slot(slot)) }
	var nodes []string
	for _, other := range otherLiveCopies(v, adopted) {
		if other.NodeId != adopted.NodeId && !needsOperator(other) && slices.ContainsFunc(other.Slots, keepsCopy) {
			nodes = append(nodes, other.NodeName)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf("the copy on %s doesn't become the only one, because a global service keeps using its own on %s",
		adopted.NodeName, prose.FirstFew(nodes))
}

// takeOwnership turns an unowned row into an adopted one, which is assumed to have data until its node reports.
func takeOwnership(row *api.Volume) {
	// If the unowned volume has appeared in place of the cluster's own, the row still has the mark of the lost
	// directory. unknownMark drops that, but still keeps an empty directory from being accepted as the data.
	if hadFiles(row) && row.Mark != "" {
		row.Mark = unknownMark
	}
	row.Unowned = false
	row.Adopted = true
	row.Exists = true
	row.Empty = false
}

// adoptMovedByHand points a row to another node, because an operator says that its data is there now. If it isn't, that
// node's next report marks the row as missing.
func (c choice) adoptMovedByHand(old *api.Volume, node *api.Node) (*api.ChangeVolumes, error) {
	if err := checkIdle(old); err != nil {
		return nil, err
	}
	row := c.modify(old)
	c.relocate(row, node)
	row.Missing = false
	c.markChosen(row)
	if err := c.checkSlotsCanFollow(handover{from: old, slots: old.Slots}, row); err != nil {
		return nil, err
	}
	return c.change(), nil
}

// findMovedByHand returns the row whose data an operator must have put on a node that has no row of the volume, or nil.
func findMovedByHand(v state.View, id string, node *api.Node) *api.Volume {
	if !state.KnowsRows(node) || v.CopyOn(id, node.Id) != nil {
		return nil
	}
	live := filter(v.Copies(id), isLive)
	// Agents find the volumes that orch has named by themselves, an unowned copy isn't the cluster's data, and a global
	// service's copy never moves.
	rows := filter(live, func(row *api.Volume) bool { return !isNamedByOrch(row) && !row.Unowned && !row.PerNode })
	// Of several replicas, the operator must mean the one whose copy can't be used.
	rows = prefer(rows, func(row *api.Volume) bool { return isUnusable(v, row) })
	if len(rows) != 1 {
		return nil
	}
	return rows[0]
}

// findAdoptable returns the one row that a request to adopt means.
func findAdoptable(v state.View, r *api.VolumeRequest) (*api.Volume, error) {
	found, err := Find(v, r)
	if err != nil {
		return nil, err
	}
	// Prefer copies whose data is still there. Then leave out the ordinary trash, which is what Undelete is for.
	found = prefer(found, func(c *api.Volume) bool {
		return !isBeingPurged(c) && !c.Missing && v.Node(c.NodeId) != nil
	})
	found = prefer(found, func(c *api.Volume) bool { return isLive(c) || c.Unowned || c.Outdated })
	if len(found) > 1 {
		return nil, refuseAmbiguous(found)
	}
	return found[0], checkPresent(v, found[0])
}
