package volumeorders

import "orch/engine/api"

// admitManaged checks a managed volume against the rows first, and only then looks at the disk.
func (g Guard) admitManaged(name string) (Claim, error) {
	id := api.VolumeID(g.Stack, name)
	generation := g.Generations[id]
	row := g.Current(id)
	hasManagedRow := row != nil && IsManaged(row)
	if !hasManagedRow && row.GetExists() {
		return Claim{}, otherKind(row) // an earlier release has declared it as external, and its data is there
	}
	// During an import or a restore, the current row still has the old generation, and the new task is being prepared.
	if g.Incoming(id, generation) != nil {
		return g.awaitCommit(id)
	}
	if hasManagedRow && row.Generation == generation {
		return g.admitCurrent(row)
	}
	if g.Trashed(id, generation) != nil {
		return Claim{}, blocked("volume %s is in the trash on this node: `orch volume undelete %s` brings it back",
			id, id)
	}
	if !hasManagedRow && generation == 0 {
		return Claim{}, nil // no row knows of any data, as for a volume that isn't pinned
	}
	return Claim{}, blocked("this task is for generation %d of volume %s, which isn't the current one on this node: "+
		"see `orch volume ls`", generation, id)
}

// admitCurrent checks that the task's runtime has the data of the row that the task is meant for.
func (g Guard) admitCurrent(row *api.Volume) (Claim, error) {
	if row.Exists && row.Runtime != g.Spec.Runtime {
		return Claim{}, blocked("the data of volume %s is in runtime %s, and this task has runtime %s: "+
			"go back to that runtime, or start with an empty volume: `orch volume abandon %s`",
			row.Id, row.Runtime, g.Spec.Runtime, row.Id)
	}
	found, err := g.List()
	if err != nil {
		return Claim{}, err
	}
	v := g.GenerationIn(found, row.Id, row.Generation)
	claim := Claim{Exists: row.Exists}
	if row.Adopted { // an operator has chosen this copy with `orch volume adopt`
		claim.Adopted, claim.Former = true, row.Former
	} else if err := g.checkNotForeign(row, v, found); err != nil {
		return Claim{}, err
	}
	if err := g.checkData(row, v); err != nil {
		return Claim{}, err
	}
	return claim, nil
}

// checkNotForeign makes a task wait for an operator's decision about data that the cluster hasn't created. That may be
// in a Docker volume that the playbook names with `formerly`, or in v, if that has the right name but no labels.
func (g Guard) checkNotForeign(row *api.Volume, v *Volume, found []Volume) error {
	if former, _ := g.FormerIn(found, row.Id, row.Generation); former != nil {
		return blocked("the Docker volume %s may hold the data of volume %s: use it with `orch volume adopt "+
			"%[2]s`, or start with an empty one: `orch volume abandon %[2]s`", former.Place, row.Id)
	}
	if v != nil && v.Unowned {
		return Unowned(row.Id, v.Place)
	}
	return nil
}
