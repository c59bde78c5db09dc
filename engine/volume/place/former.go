package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/engine/spec"
	"orch/engine/state"
)

// offer gives a volume that has no rows an unowned one on each node that lists one of its former volumes. Its tasks
// then wait as for any other unowned volume. Those lists may be seconds old, so the agent looks again; see isFirst.
func (l *Ledger) offer(stack string, d spec.Data) {
	if len(d.Formerly) == 0 || !l.recorded {
		return
	}
	id := api.VolumeID(stack, d.Name)
	c := l.copiesOf(id)
	if c.offered || len(c.live)+len(c.trash) > 0 {
		return
	}
	c.offered = true
	for _, n := range l.view.Nodes() {
		i := slices.IndexFunc(d.Formerly, func(name string) bool {
			return spec.ListsVolume(n, name) &&
				volumeorders.Rows{Node: n.Id, All: l.view.VolumesAt(n.Id)}.Adopter(name) == nil
		})
		if i < 0 {
			continue
		}
		row := &api.Volume{
			Id: id, Number: c.number, Kind: api.VolumeManaged, Runtime: api.RuntimeDocker, NodeId: n.Id,
			NodeName: n.Name, OnRemove: d.OnRemove, Unowned: true, Formerly: d.Formerly, Former: d.Formerly[i],
		}
		// An older agent needs generation 0 if the offer is declined, and no generation may hide another volume.
		if !state.KnowsRows(n) {
			row.Generation = 1
		}
		for spec.ListsVolume(n, api.VolumeName(id, row.Generation)) {
			row.Generation++
		}
		c.number++
		l.changed[row.Key()], c.live[n.Id] = row, row
	}
}

// isFirst reports whether a volume has never existed and nothing was declined, so that a new row's agent has to look
// for its former volumes.
func (c *copies) isFirst() bool {
	for _, row := range c.live {
		if row.Exists {
			return false
		}
	}
	return len(c.trash) == 0
}

// HasOneCopy reports whether all tasks that mount a volume are to use the same copy.
func (g *Groups) HasOneCopy(name string) bool {
	return len(g.global[name]) == 0 && (g.IsShared(name) || len(g.users[name]) == 1)
}

// blocksFirstName reports whether a row in the trash keeps a new one on its node from having generation 0.
func blocksFirstName(row *api.Volume) bool { return row.Former == "" || row.Generation == 0 }
