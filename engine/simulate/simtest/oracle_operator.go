package simtest

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// This file tells the oracle what an operator does to copies, either on a host's disk or through the cluster.
//
// A dataset is the data in one copy, with the slots that must start on it unless it is optional. A copy's history says
// when an agent may erase it: at any time unless it is `used`, and otherwise after trashTime or once it is `purged`.

// Found notes that a host has data for a volume from before the cluster.
func (o *Oracle) Found(id string, c *simulate.Copy) {
	o.history(c).used = true
	o.sets = append(o.sets, &dataset{id: id, copy: c, writes: c.Writes})
}

// Put creates a copy on a host by hand, and notes that no agent may erase its content. by names the writer; without
// one, the copy is empty. Unlike Found, it adds no dataset, so no slot has to start on the copy.
func (o *Oracle) Put(host, name, by string) {
	c := o.world.PutCopy(host, name, by)
	o.history(c).used = by != ""
}

// Destroy erases a copy behind the cluster's back, or all copies of a host if name is empty.
func (o *Oracle) Destroy(host, name string) {
	for _, c := range o.world.Copies() {
		isNamed := name == "" || c.Name == name
		if c.Host != host || !isNamed {
			continue
		}
		o.destroyed = append(o.destroyed, c)
		for _, d := range o.sets {
			if d.copy == c && !d.reported {
				d.optional = true // the cluster can't miss data that it has never heard of
			}
		}
	}
	o.world.Erase(host, name)
}

// Named returns the copies that have had a name on a host; the one that is there now comes last.
func (o *Oracle) Named(host, name string) (named []*simulate.Copy) {
	for _, c := range slices.Concat(o.destroyed, o.world.Copies()) {
		if c.Host == host && c.Name == name {
			named = append(named, c)
		}
	}
	return named
}

// GiveUp notes that an operator has given up the copy of that name on a host, which may have been destroyed.
func (o *Oracle) GiveUp(host, name string) {
	for _, c := range o.Named(host, name) {
		o.noteUse(c) // trashTime counts from now
		o.history(c).givenUp = true
		o.sets = slices.DeleteFunc(o.sets, func(d *dataset) bool { return d.copy == c })
	}
}

// acceptDecision takes note of what the cluster says that it has done for an operator's command: which copies it has
// given up, chosen or purged.
// One change may do several of these: a restore gives up the old generation and chooses the new one.
func (o *Oracle) acceptDecision(c rowChange) {
	before, after := c.before, c.after
	wasInTrash := before.GetTrash() != nil
	if !wasInTrash || isCurrent(after) { // a change within the trash doesn't affect who uses what
		// The operator may leave a copy unused, so CheckAtRest no longer judges the volume's placements up to now.
		o.excuse(cmp.Or(before, after).Id)
	}
	// This comes before choose, because both may be about the same folder.
	if c.givesUpCopy() {
		o.GiveUp(before.NodeName, NameOnDisk(before))
	}
	if state.IsAbandoned(after) && !wasInTrash {
		o.abandonOnRemovedHosts(after)
	}
	if c.choosesCopy() {
		o.choose(after)
	} else if isCurrent(after) && after.PerNode && !before.PerNode { // choosesCopy covers a nil before
		o.leaveToGlobalServices(after) // PerNode means that only global services use it
	}
	if after.GetTrash().GetPurge() {
		for onDisk, h := range o.copies {
			if isCopyOf(onDisk, after) {
				h.purged = true
			}
		}
	}
}

// givesUpCopy reports whether the copy that the row has named is no longer current.
func (c rowChange) givesUpCopy() bool {
	if !isCurrent(c.before) {
		return false
	}
	return !isCurrent(c.after) || c.after.NodeId != c.before.NodeId || c.after.Generation != c.before.Generation
}

// choosesCopy reports whether the row names a copy that an operator has just imported, restored, undeleted or adopted.
func (c rowChange) choosesCopy() bool {
	if !isCurrent(c.after) {
		return false
	}
	if c.before.GetEpoch() == 0 {
		return true // before is nil, since every stored row has an epoch
	}
	wasUnusable := c.before.InTrash() || c.before.Unowned || c.before.Outdated
	isAdopted := !c.after.ChosenAt.AsTime().Equal(c.before.ChosenAt.AsTime())
	return wasUnusable || isAdopted || c.after.Generation != c.before.Generation
}

// abandonOnRemovedHosts lets the slots of an abandoned row do without their data on removed hosts. The row may name
// another host, which the cluster has taken for the one with the data.
func (o *Oracle) abandonOnRemovedHosts(row *api.Volume) {
	isOfRow := func(slot string) bool { return slices.Contains(row.Slots, slot) }
	for _, d := range o.setsOf(row.Id) {
		if o.removedHosts[d.copy.Host] && slices.ContainsFunc(d.slots, isOfRow) {
			d.optional = true
		}
	}
}

// choose notes that an operator has made a copy the data of its slots.
func (o *Oracle) choose(row *api.Volume) {
	var slots []string
	for _, slot := range row.Slots {
		// A global slot of another node keeps the copy that it has there.
		if isNumberedSlot(slot) || strings.HasSuffix(slot, "."+row.NodeName) {
			slots = append(slots, slot)
		}
	}
	// First, the oracle forgets what it knew of this copy and of the slots' data. Then the copy's present content
	// becomes their dataset. If a fault has destroyed the copy, the slots are left without one.
	o.GiveUp(row.NodeName, NameOnDisk(row))
	for _, d := range o.setsOf(row.Id) {
		for _, slot := range slots {
			d.dropSlot(slot)
		}
	}
	for _, c := range o.world.Copies() {
		if isCopyOf(c, row) {
			*o.history(c) = history{used: len(c.Writes) > 0, lastUse: o.world.Now}
			o.sets = append(o.sets, &dataset{
				id: row.Id, copy: c, writes: c.Writes, slots: slots,
				// The cluster knows the copy, and it counts as chosen even if it is empty. A temporary volume, one with
				// on_remove = "delete", may always start empty.
				reported: true, established: true, optional: IsTemporary(row.Id),
			})
		}
	}
}

// leaveToGlobalServices notes that an operator has chosen another copy over this one, which only global services keep.
func (o *Oracle) leaveToGlobalServices(row *api.Volume) {
	for _, d := range o.sets {
		if isCopyOf(d.copy, row) {
			d.slots = slices.DeleteFunc(d.slots, isNumberedSlot)
			o.history(d.copy).onlyGlobal = true
		}
	}
}
