package advice

import (
	"errors"
	"slices"

	"orch/engine/api"
	"orch/engine/volume"
)

// forSplit is for a row whose tasks also need the row apart, which is on another node. If apart is nil, its services
// use several copies of the same volume.
func (t Trial) forSplit(row, apart *api.Volume) []*api.AdviceStep {
	if apart != nil {
		return []*api.AdviceStep{t.bringTogether(row, apart)}
	}
	keep := manual(`to keep separate copies, set copies = "per_node" in its playbook (Compose: x-orch-copies)`)
	merge, err := t.merge(row)
	if err != nil {
		return keep // such as for services that can't share a node
	}
	return append(keep, If("if they should share one copy", merge...)...)
}

// bringTogether moves a row to the node of another one, or else the other way round.
func (t Trial) bringTogether(row, other *api.Volume) *api.AdviceStep {
	const effect = "brings them together"
	if there := t.view.Node(other.NodeId); there != nil {
		if step, err := t.Try(Move(t.view, row, there), effect); err == nil {
			return step
		}
	}
	return t.OfferOrExplain(Move(t.view, other, t.view.Node(row.NodeId)), effect)
}

// KeepOnly returns how to make a row the only copy of its volume, or what is in the way.
func (t Trial) KeepOnly(row *api.Volume) []*api.AdviceStep {
	steps, err := t.merge(row)
	if err != nil {
		return []*api.AdviceStep{t.obstacle(err)}
	}
	return steps
}

// KeepOnlyAfterDeployment is KeepOnly as plain text. It follows a change to the playbook, which no trial can make.
func KeepOnlyAfterDeployment(row *api.Volume) string {
	adopt := Adopt(&api.VolumeRequest{Volume: row.Id, Node: row.NodeName, Only: true})
	return Text(append(mergeFiles(row), Trial{}.step(adopt, adoptionEffect(row)))...)
}

// merge returns how to save the files in the other copies of a volume, and then replace those with a row.
func (t Trial) merge(row *api.Volume) ([]*api.AdviceStep, error) {
	copies := liveCopies(t.view, row.Id)
	r := volume.RequestFor(row, copies)
	r.Only = true
	later, err := t.After(Adopt(r))
	if err != nil {
		return nil, err
	}
	// The adoption is also accepted if it achieves nothing, because it leaves the copies of global services alone.
	movesReplicas := slices.ContainsFunc(copies, func(c *api.Volume) bool { return c.Key() != row.Key() && !c.PerNode })
	if !movesReplicas && len(liveCopies(later.view, row.Id)) == len(copies) {
		return nil, errors.New("a global service keeps its copy on each node, so deploy a release in which no " +
			"global service mounts the volume")
	}
	return append(mergeFiles(row), t.step(Adopt(r), adoptionEffect(row))), nil
}

func adoptionEffect(row *api.Volume) string {
	effect := "gives the one on " + row.NodeName + " to all tasks"
	if row.Kind == api.VolumeManaged {
		effect += " and puts the others into the trash"
	}
	return effect
}

// mergeFiles says how the files of other copies get into a row. A merge keeps one file of each name, so it destroys a
// database, whose copies all have the same names.
func mergeFiles(row *api.Volume) []*api.AdviceStep {
	const merge = "`orch volume ls` shows which copies are in use; if you need files from more than one, such as " +
		"uploads, merge them first, unless it is a database: "
	if row.Kind != api.VolumeManaged {
		return manual(merge+"get them with `orch volume export %s --node NODE`, and add them to the copy on %s",
			row.Id, row.NodeName)
	}
	return manual(merge+"as root, unpack each copy into one folder with "+
		"`orch volume export %s --node NODE | tar -x -C FOLDER`, the one on %s last so that its files win, and run "+
		"`tar -C FOLDER -c . | orch volume import %[1]s --node %[2]s --yes`", row.Id, row.NodeName)
}
