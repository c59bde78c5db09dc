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
// file warns if a stack needs that choice and hasn't made it. It also refuses "one" while several nodes have a copy,
// and advises which to keep. A group is the slots that share some data, and so have to run on one node.

// warnOfUndecidedCopies warns of data that needs a choice of copies. A playbook gets all of these warnings. An
// operator's change, such as scaling, only gets those that it causes.
func (c *dataCheck) warnOfUndecidedCopies(isPlaybook bool) {
	rows := c.view.VolumesOf(c.stack.Name)
	// c.before has the groups of the running stack, and c.groups those of the draft.
	known := c.before.Warnings(rows)
	for _, w := range c.groups.Warnings(rows) {
		if isPlaybook || !slices.Contains(known, w) {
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
// reports whether it has. tie starts the message, as in checkGroup.
func (c *dataCheck) reportSeveralCopies(g *place.Group, tie string) (found bool) {
	isOne := func(name string) bool { return c.groups.Copies(name) == api.CopiesOne }
	if !slices.ContainsFunc(g.Shared, isOne) {
		return false
	}
	seen := map[string]bool{}
	home := "" // the node that the previous advice has chosen, so that all of the data ends up together
	for _, m := range g.Members {
		for _, d := range c.groups.Data(m) {
			// A name such as data-{node} means another volume on each node, so its rows aren't copies of one another.
			if seen[d.Name] || api.PerTask(d.Name) {
				continue
			}
			seen[d.Name] = true
			rows := c.competingCopies(g, d)
			if len(rows) < 2 {
				continue
			}
			var nodes []string
			for _, row := range rows {
				nodes = append(nodes, c.ledger.NodeName(row))
			}
			slices.Sort(nodes)
			keep := c.bestCopy(g, rows, home)
			found = true
			home = keep.NodeId
			// If the stack has copies = "one" already, this is only a warning, so that it stays deployable.
			runsLikeThat := !c.choosesOne(g)
			c.report(runsLikeThat, m.Service.Origin, "%s, but the nodes %s each have a copy of %s: %s",
				tie, prose.List(nodes), place.Described(d.Name), place.MergeAdvice(keep))
		}
	}
	return found
}

// competingCopies returns the copies of some data that a group could run on. Unused and empty ones count if they list
// slots, because those would return to them.
func (c *dataCheck) competingCopies(g *place.Group, d spec.Data) []*api.Volume {
	return filter(c.ledger.Rows(c.stack.Name, d), func(row *api.Volume) bool {
		// Data that the group doesn't share may have copies that belong to other slots. An unowned copy isn't used
		// until an operator adopts it.
		isForOthers := !c.groups.IsShared(d.Name) && !c.listsMember(row, g)
		if row.Unowned || isForOthers {
			return false
		}
		return len(row.Slots) > 0 || place.HoldsData(row)
	})
}

// choosesOne reports whether the release adds copies = "one" to the data of a group.
func (c *dataCheck) choosesOne(g *place.Group) bool {
	return slices.ContainsFunc(g.Shared, func(name string) bool {
		return c.groups.Copies(name) == api.CopiesOne && c.before.Copies(name) != api.CopiesOne
	})
}

func (c *dataCheck) listsMember(row *api.Volume, g *place.Group) bool {
	return slices.ContainsFunc(g.Members, func(m place.Member) bool {
		return slices.Contains(row.Slots, c.slotOf(m.Service, m.Key))
	})
}

// bestCopy returns the copy that a group should keep. home is the node of its other data, or "".
func (c *dataCheck) bestCopy(g *place.Group, rows []*api.Volume, home string) *api.Volume {
	node := func(row *api.Volume) *api.Node { return c.view.Node(row.NodeId) }
	// Each criterion narrows the choice, unless no row meets it. The most important one comes first.
	rows = preferred(rows, func(row *api.Volume) bool {
		return node(row).GetStatus() == api.NodeUp && row.Exists && !row.Missing
	})
	rows = preferred(rows, func(row *api.Volume) bool { return node(row) != nil && g.Suits(node(row)) })
	rows = preferred(rows, func(row *api.Volume) bool { return node(row).GetAvailability() == api.NodeActive })
	rows = preferred(rows, func(row *api.Volume) bool { return row.NodeId == home })
	rows = preferred(rows, place.HoldsData)
	rows = preferred(rows, func(row *api.Volume) bool { return len(c.view.VolumeUsers(row)) > 0 })
	return rows[0]
}
