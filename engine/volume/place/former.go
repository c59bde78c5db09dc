package place

import (
	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/engine/spec"
	"orch/engine/state"
)

// A former volume is a Docker volume that may have a volume's data from before orch managed it. A playbook names them
// with `formerly`.
//
// For example, Compose has left shop_data on node a. orch "offers" it by adding an unowned row for it. `orch volume
// adopt` accepts the offer. `orch volume abandon` declines it, which puts the row into the trash, and the tasks then
// get an empty volume.

// offerFormerVolumes gives a volume that has no rows an unowned one on each node that lists one of its former volumes.
// Its tasks then wait until an operator adopts or declines them. The nodes' lists may be seconds old, so the agent
// looks again before it creates the volume; see isNew.
func (l *Ledger) offerFormerVolumes(stack string, d spec.Data) {
	if len(d.Formerly) == 0 || !l.storesRows {
		return
	}
	id := api.VolumeID(stack, d.Name)
	c := l.copiesOf(id)
	if c.searchedFormer || len(c.live) > 0 || len(c.trash) > 0 {
		return
	}
	c.searchedFormer = true // this ledger searches the nodes only once, even if it finds nothing
	for _, node := range l.view.Nodes() {
		former, found := l.formerVolumeOn(node, d.Formerly)
		if !found {
			continue
		}
		l.add(&api.Volume{
			Id:         id,
			Kind:       api.VolumeManaged,
			Runtime:    api.RuntimeDocker,
			NodeId:     node.Id,
			NodeName:   node.Name,
			Generation: generationOfOffer(id, node),
			OnRemove:   d.OnRemove,
			Unowned:    true,
			Formerly:   d.Formerly,
			Former:     former,
		})
	}
}

// formerVolumeOn returns the first of some Docker volumes that a node has, and that no other volume has adopted.
func (l *Ledger) formerVolumeOn(node *api.Node, names []string) (name string, found bool) {
	for _, name := range names {
		if !spec.ListsVolume(node, name) {
			continue
		}
		rows := volumeorders.Rows{Node: node.Id, All: l.view.VolumesAt(node.Id)}
		if rows.Adopter(name) == nil {
			return name, true
		}
	}
	return "", false
}

// generationOfOffer returns the generation for the row of a former volume on a node. The data stays under its former
// name, but the row occupies that generation, even in the trash after it was declined.
func generationOfOffer(id string, node *api.Node) uint64 {
	var generation uint64
	if !state.KnowsRows(node) {
		generation = 1 // an older agent needs generation 0 for the empty volume, if the offer is declined
	}
	// The agent resolves the row's generation to the former volume. A Docker volume that has the regular name of that
	// generation would then never be found, so such generations are skipped.
	for spec.ListsVolume(node, api.VolumeName(id, generation)) {
		generation++
	}
	return generation
}

// isNew reports whether a volume has never existed and nothing was declined. Only then does a new row get Formerly,
// which makes its agent look for the former volumes before it creates an empty one.
func (c *copies) isNew() bool {
	for _, row := range c.live {
		if row.Exists {
			return false
		}
	}
	return len(c.trash) == 0
}
