package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/place"
	"orch/internal/prose"
)

// undecided warns of data that needs a choice of copies. Only a playbook repeats what is true of the stack already.
func (c *dataCheck) undecided(isPlaybook bool) {
	rows := c.view.VolumesOf(c.stack.Name)
	known := c.before.Warnings(rows)
	for _, w := range c.groups.Warnings(rows) {
		if isPlaybook || !slices.Contains(known, w) {
			c.report(true, w.Origin, "%s", w)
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

// severalCopies refuses to tie a group to one node with copies = "one" while its data has several copies, and reports
// whether it has. Unused and empty copies count, too, because the slots that they list would return to them.
func (c *dataCheck) severalCopies(g *place.Group, tie string) (found bool) {
	isOne := func(name string) bool { return c.groups.Copies(name) == api.CopiesOne }
	if !slices.ContainsFunc(g.Shared, isOne) {
		return false
	}
	seen, home := map[string]bool{}, ""
	for _, m := range g.Members {
		for _, d := range c.groups.Data(m) {
			if seen[d.Name] || api.PerTask(d.Name) {
				continue
			}
			seen[d.Name] = true
			rows := slices.DeleteFunc(c.ledger.Rows(c.stack.Name, d), func(row *api.Volume) bool {
				isForOthers := !c.groups.IsShared(d.Name) && !c.listsMember(row, g)
				return row.Unowned || isForOthers || len(row.Slots) == 0 && !place.HoldsData(row)
			})
			if len(rows) < 2 {
				continue
			}
			var nodes []string
			for _, row := range rows {
				nodes = append(nodes, c.ledger.NodeName(row))
			}
			slices.Sort(nodes)
			keep := c.bestCopy(g, rows, home)
			found, home = true, keep.NodeId
			c.report(!c.choosesOne(g), m.Service.Origin, "%s, but the nodes %s each have a copy of %s: %s",
				tie, prose.List(nodes), place.Described(d.Name), place.MergeAdvice(keep))
		}
	}
	return found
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
	for _, isWorse := range []func(*api.Volume) bool{
		func(row *api.Volume) bool {
			return c.view.Node(row.NodeId).GetStatus() != api.NodeUp || !row.Exists || row.Missing
		},
		func(row *api.Volume) bool { n := c.view.Node(row.NodeId); return n == nil || !g.Suits(n) },
		func(row *api.Volume) bool { return c.view.Node(row.NodeId).GetAvailability() != api.NodeActive },
		func(row *api.Volume) bool { return row.NodeId != home },
		func(row *api.Volume) bool { return !place.HoldsData(row) },
		func(row *api.Volume) bool { return len(c.view.VolumeUsers(row)) == 0 },
	} {
		if better := slices.DeleteFunc(slices.Clone(rows), isWorse); len(better) > 0 {
			rows = better
		}
	}
	return rows[0]
}
