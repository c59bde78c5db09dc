package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
	"orch/internal/prose"
)

// A volume's `copies` says whether all of its tasks use one copy ("one"), or each node has its own ("per_node"). This
// file reports a stack that needs that choice and hasn't made it. It also refuses "one" while several nodes have a
// copy, and advises which to keep.

// checkUndecidedCopies refuses a release that would begin to split data. It only warns of data that is split already,
// or that the stack runs with like that. An operator's change, such as scaling, only gets the warnings that it causes.
func (c *dataCheck) checkUndecidedCopies() {
	if len(c.problems) > 0 {
		return // they may be about the same data, and have more specific advice
	}
	rows := c.view.VolumesOf(c.next.Name)
	known := c.oldGroups.Warnings(rows)
	deployed := place.GroupsIn(c.view, lastDeployment(c.view, c.next.Name).GetSpec()).Warnings(rows)
	for _, w := range c.nextGroups.Warnings(rows) {
		isAboutSameData := func(other place.Warning) bool { return other.Name == w.Name }
		existsAlready := slices.ContainsFunc(known, isAboutSameData) || slices.ContainsFunc(deployed, isAboutSameData)
		isSplit := len(existingCopies(c.view, c.next.Name, w.Name)) > 1
		if !existsAlready && !isSplit && !c.draft.isRollback {
			c.refuse(w.Origin, "%s", w.Text)
		} else if c.draft.isFromPlaybook() || !slices.Contains(known, w) {
			c.warn("%s", w)
		}
	}
}

// CopyNotes returns the warnings about the data of a running stack that needs a choice of copies, by the data's name.
func CopyNotes(v state.View, stack string) map[string]string {
	notes := map[string]string{}
	for _, w := range place.GroupsIn(v, Running(v, stack)).Warnings(v.VolumesOf(stack)) {
		notes[w.Name] = w.Text
	}
	return notes
}

// reportSeveralCopies refuses to tie a group to one node with copies = "one" while its data has several copies, and
// reports whether it has.
func (c *dataCheck) reportSeveralCopies(group *place.Group) (found bool) {
	isOne := func(name string) bool { return c.nextGroups.Copies(name) == api.CopiesOne }
	if !slices.ContainsFunc(group.Shared, isOne) {
		return false
	}
	seen := map[string]bool{}
	home := "" // the node that the previous advice has chosen, so that all of the data ends up together
	for _, slot := range group.Members {
		for _, d := range c.nextGroups.Data(slot) {
			// A name such as data-{node} means another volume on each node, so its rows aren't copies of one another.
			if seen[d.Name] || api.PerTask(d.Name) {
				continue
			}
			seen[d.Name] = true
			rows := c.competingCopies(group, d)
			if len(rows) < 2 {
				continue
			}
			var nodes []string
			for _, row := range rows {
				nodes = append(nodes, c.ledger.NodeName(row))
			}
			slices.Sort(nodes)
			keep := c.bestCopy(group, rows, home)
			found = true
			home = keep.NodeId
			// If the stack has copies = "one" already, this is only a warning, so that it stays deployable.
			existsAlready := !c.addsCopiesOne(group)
			c.refuseUnless(existsAlready, slot.Service.Origin, "%s, but the nodes %s each have a copy of %s: %s",
				describeSharing(group), prose.List(nodes), place.Described(d.Name), c.mergeAdvice(keep))
		}
	}
	return found
}

// competingCopies returns the copies of some data that a group could run on. Unused and empty ones count if they list
// slots, because those would return to them.
func (c *dataCheck) competingCopies(group *place.Group, d spec.Data) []*api.Volume {
	return filter(c.ledger.Rows(c.next.Name, d), func(row *api.Volume) bool {
		// Data that the group doesn't share may have copies that belong to other slots. An unowned copy isn't used
		// until an operator adopts it.
		isForOthers := !c.nextGroups.TiesToOneNode(d.Name) && !c.listsMember(row, group)
		if row.Unowned || isForOthers {
			return false
		}
		return len(row.Slots) > 0 || place.HasAssumedData(row)
	})
}

// addsCopiesOne reports whether the release adds copies = "one" to the data of a group.
func (c *dataCheck) addsCopiesOne(group *place.Group) bool {
	return slices.ContainsFunc(group.Shared, func(name string) bool {
		return c.nextGroups.Copies(name) == api.CopiesOne && c.oldGroups.Copies(name) != api.CopiesOne
	})
}

func (c *dataCheck) listsMember(row *api.Volume, group *place.Group) bool {
	return slices.ContainsFunc(group.Members, func(slot place.Member) bool {
		return slices.Contains(row.Slots, c.slotOf(slot.Service, slot.Key))
	})
}

// bestCopy returns the copy that a group should keep. home is the node of its other data, or "".
func (c *dataCheck) bestCopy(group *place.Group, rows []*api.Volume, home string) *api.Volume {
	node := func(row *api.Volume) *api.Node { return c.view.Node(row.NodeId) }
	// Each criterion narrows the choice, unless no row meets it. The most important one comes first.
	rows = preferred(rows, func(row *api.Volume) bool {
		return node(row).GetStatus() == api.NodeUp && row.Exists && !row.Missing
	})
	rows = preferred(rows, func(row *api.Volume) bool { return node(row) != nil && group.Suits(node(row)) })
	rows = preferred(rows, func(row *api.Volume) bool { return node(row).GetAvailability() == api.NodeActive })
	rows = preferred(rows, func(row *api.Volume) bool { return row.NodeId == home })
	rows = preferred(rows, place.HasAssumedData)
	rows = preferred(rows, func(row *api.Volume) bool { return len(c.view.VolumeUsers(row)) > 0 })
	return rows[0]
}
