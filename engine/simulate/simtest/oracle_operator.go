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

// Found notes that a host has data for a volume from before the cluster.
func (o *Oracle) Found(volume string, c *simulate.Copy) {
	o.history(c).isProtected = true
	o.datasets = append(o.datasets, &dataset{volume: volume, copy: c, writes: c.Writes})
}

// Put creates a copy on a host by hand, and notes that no agent may erase its content. by names the writer; without
// one, the copy is empty. Unlike Found, it adds no dataset, so no slot has to start on the copy.
func (o *Oracle) Put(host, name, by string) {
	c := o.world.PutCopy(host, name, by)
	o.history(c).isProtected = by != ""
}

// Destroy erases a copy behind the cluster's back, or all copies of a host if name is empty.
func (o *Oracle) Destroy(host, name string) {
	for _, c := range o.world.Copies() {
		isNamed := name == "" || c.Name == name
		if c.Host != host || !isNamed {
			continue
		}
		o.destroyed = append(o.destroyed, c)
		for _, d := range o.datasets {
			if d.copy == c && !d.isKnownToLeader {
				d.mayBeLost = true // the cluster can't miss data that it has never heard of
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
		o.history(c).isGivenUp = true
		o.datasets = slices.DeleteFunc(o.datasets, func(d *dataset) bool { return d.copy == c })
	}
}

// acceptDecision takes note of what the cluster says that it has done for an operator's command: which copies it has
// given up, chosen or purged.
// One change may do several of these: a restore gives up the old generation and chooses the new one.
func (o *Oracle) acceptDecision(c rowChange) {
	before, after := c.before, c.after
	wasInTrash := before.GetTrash() != nil
	onlyChangesTrash := wasInTrash && !isCurrent(after) // as a purge does
	if !onlyChangesTrash {
		// The operator may leave a copy unused, so CheckAtRest no longer judges the volume's placements up to now.
		o.exemptPlacements(func(volume string) bool { return volume == cmp.Or(before, after).Id })
	}
	// This comes before noteChosenCopy, because both may be about the same folder.
	if c.givesUpCopy() {
		o.GiveUp(before.NodeName, NameOnDisk(before))
	}
	if state.IsAbandoned(after) && !wasInTrash {
		o.abandonOnRemovedHosts(after)
	}
	if c.choosesCopy() {
		o.noteChosenCopy(after)
	} else if c.leavesCopyToGlobalServices() {
		o.leaveToGlobalServices(after)
	}
	if after.GetTrash().GetPurge() {
		for onDisk, h := range o.histories {
			if isCopyOf(onDisk, after) {
				h.isPurged = true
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
	if c.before == nil {
		return true
	}
	wasUnusable := c.before.InTrash() || c.before.Unowned || c.before.Outdated
	isAdopted := !c.after.ChosenAt.AsTime().Equal(c.before.ChosenAt.AsTime())
	return wasUnusable || isAdopted || c.after.Generation != c.before.Generation
}

// leavesCopyToGlobalServices reports whether replicas no longer use a copy that a global service keeps (PerNode), as
// after an operator has adopted another one for them.
func (c rowChange) leavesCopyToGlobalServices() bool {
	return isCurrent(c.after) && c.after.PerNode && !c.before.GetPerNode()
}

// abandonOnRemovedHosts lets the slots of an abandoned row do without their data on removed hosts. GiveUp isn't enough
// for that: if the cluster has mistaken a new host for the removed one, the row no longer names the host with the data.
func (o *Oracle) abandonOnRemovedHosts(row *api.Volume) {
	isOfRow := func(slot string) bool { return slices.Contains(row.Slots, slot) }
	for _, d := range o.datasetsOf(row.Id) {
		if o.removedHosts[d.copy.Host] && slices.ContainsFunc(d.slots, isOfRow) {
			d.mayBeLost = true
		}
	}
}

// noteChosenCopy notes that an operator has made a copy the data of its slots.
func (o *Oracle) noteChosenCopy(row *api.Volume) {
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
	for _, d := range o.datasetsOf(row.Id) {
		for _, slot := range slots {
			d.dropSlot(slot)
		}
	}
	for _, c := range o.world.Copies() {
		if isCopyOf(c, row) {
			*o.history(c) = history{isProtected: len(c.Writes) > 0, lastUse: o.world.Now}
			o.datasets = append(o.datasets, &dataset{
				volume: row.Id, copy: c, writes: c.Writes, slots: slots,
				isKnownToLeader: true, isClaimed: true, mayBeLost: IsTemporary(row.Id),
			})
		}
	}
}

// leaveToGlobalServices notes that an operator has chosen another copy over this one, which only global services keep.
func (o *Oracle) leaveToGlobalServices(row *api.Volume) {
	for _, d := range o.datasets {
		if isCopyOf(d.copy, row) {
			d.slots = slices.DeleteFunc(d.slots, isNumberedSlot)
			o.history(d.copy).isLeftToGlobalServices = true
		}
	}
}
