package draft

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// copiesByVolume returns the copies that the release's volumes already have, by their declared names.
func (c *dataCheck) copiesByVolume() map[string][]*api.Volume {
	all := map[string][]*api.Volume{}
	for _, row := range c.view.VolumesOf(c.next.Name) {
		vol := state.VolumeSpecOf(c.next, row.Name())
		isManaged := vol != nil && !vol.External && row.Kind == api.VolumeManaged
		if !isManaged || !row.Exists || c.isLost(row) {
			continue
		}
		// A copy in the trash normally doesn't matter, because the volume starts again as a new generation, with
		// another name in Docker. But a volume that isn't pinned always has generation 0, so its tasks would get that
		// very copy.
		wouldLeaveTrash := !spec.IsLocal(vol) && row.Generation == 0
		if !row.InTrash() || wouldLeaveTrash {
			all[vol.Name] = append(all[vol.Name], row)
		}
	}
	return all
}

// checkVolumeOptions reports what a release says about its volumes, but can't change in those that exist.
func (c *dataCheck) checkVolumeOptions() {
	existing := c.copiesByVolume()
	for _, vol := range c.next.Volumes {
		c.checkOptionsOf(spec.DeclaredVolume(c.old, vol.Name), vol, existing[vol.Name])
	}
}

// checkOptionsOf refuses a driver or options that differ from what a volume's copies have, since Docker can't change
// them. It only warns if the stack runs like that already, or returns to a release that did: either keeps the data that
// the tasks have now. old is nil if the stack doesn't run with the volume.
func (c *dataCheck) checkOptionsOf(old, vol *api.VolumeSpec, rows []*api.Volume) {
	declared := api.OptionsHash(vol.Driver, vol.Options)
	isRunning := old != nil && !old.External // an external volume of that name is another volume in Docker
	// Where no node reports the options, they are assumed to be the ones that the stack runs with.
	assumed := declared
	if isRunning {
		assumed = api.OptionsHash(old.Driver, old.Options)
	}
	var nodes []string
	var mismatched *api.Volume // one of the copies with other options
	for _, row := range rows {
		if row.Adopted && old == nil {
			continue // the operator has adopted it with its options, and the stack has no earlier ones to change
		}
		actual := cmp.Or(row.OptionsHash, assumed) // older agents report none
		node := c.ledger.NodeName(row)
		if actual != declared && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
			mismatched = row
		}
	}
	// Until the cluster records volumes, there may be copies without a row. That is the case after an upgrade from a
	// version without rows. Such copies would have the assumed options.
	mayHaveUnrecordedMismatch := !c.view.Cluster().GetVolumesRecorded() && assumed != declared
	if mismatched == nil && !mayHaveUnrecordedMismatch {
		return
	}
	id := api.VolumeID(c.next.Name, spec.Shown(vol.Name))
	where := ""
	if mismatched != nil {
		id = mismatched.Id
		where = " on " + prose.First(maxNamed, nodes)
	}
	remove := fmt.Sprintf("run `orch stack rm %s`, `orch volume rm %s` and `orch volume purge %[2]s`", c.next.Name, id)
	keepsPresentData := c.draft.isRollback || (isRunning && assumed == declared)
	c.refuseUnless(keepsPresentData, vol.Origin, "%s exists%s with another driver or other options, which "+
		"Docker can't change, so its data stays where it is: give the volume a new name and copy the data, or "+
		"restore the previous ones. To keep the name instead, save the data, %s, and deploy again; that takes the "+
		"stack down, and only works while no other stack uses its networks or services",
		describedName(vol.Name), where, remove)
}
