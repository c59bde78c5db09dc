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

// existing returns the copies that the release's volumes already have, by their declared names.
func (c *dataCheck) existing() map[string][]*api.Volume {
	all := map[string][]*api.Volume{}
	for _, row := range c.view.VolumesOf(c.stack.Name) {
		vol := state.VolumeSpecOf(c.stack, row.Name())
		if vol == nil || vol.External || row.Kind != api.VolumeManaged || !row.Exists || row.Missing ||
			c.view.Node(row.NodeId) == nil {
			continue
		}
		// A volume that isn't pinned has no generations, so it would be taken out of the trash.
		if !row.InTrash() || !spec.IsLocal(vol) && row.Generation == 0 {
			all[vol.Name] = append(all[vol.Name], row)
		}
	}
	return all
}

// unappliedChanges reports what a release says about its volumes, but can't change in those that exist.
func (c *dataCheck) unappliedChanges(isRollback bool) {
	before, existing := Running(c.view, c.stack.Name), c.existing()
	for _, vol := range c.stack.Volumes {
		c.changedOptions(spec.DeclaredVolume(before, vol.Name), vol, existing[vol.Name], isRollback)
	}
}

// changedOptions refuses a driver or options that differ from what a volume's copies have, since Docker can't change
// them. It only warns if the stack runs like that already, or returns to a release that did: either keeps the data that
// the tasks have now. old is nil if the stack doesn't run with the volume.
func (c *dataCheck) changedOptions(old, vol *api.VolumeSpec, rows []*api.Volume, isRollback bool) {
	declared, was := api.OptionsHash(vol.Driver, vol.Options), ""
	if old != nil && !old.External {
		was = api.OptionsHash(old.Driver, old.Options)
	}
	var nodes []string
	var stale *api.Volume
	for _, row := range rows {
		actual := cmp.Or(row.OptionsHash, was, declared) // older agents report none
		if row.Adopted && old == nil {
			continue // the operator has chosen it as it is
		}
		if name := c.ledger.NodeName(row); actual != declared && !slices.Contains(nodes, name) {
			nodes, stale = append(nodes, name), row
		}
	}
	if stale == nil && (c.view.Cluster().GetVolumesRecorded() || cmp.Or(was, declared) == declared) {
		return
	}
	id, where := api.VolumeID(c.stack.Name, spec.Shown(vol.Name)), ""
	if stale != nil {
		id, where = stale.Id, " on "+prose.First(maxNamed, nodes)
	}
	remove := fmt.Sprintf("run `orch stack rm %s`, `orch volume rm %s` and `orch volume purge %[2]s`", c.stack.Name, id)
	c.report(isRollback || was == declared, vol.Origin, "%s exists%s with another driver or other options, which "+
		"Docker can't change, so its data stays where it is: give the volume a new name and copy the data, or "+
		"restore the previous ones. To keep the name instead, save the data, %s, and deploy again; that takes the "+
		"stack down, and only works while no other stack uses its networks or services",
		describedName(vol.Name), where, remove)
}
