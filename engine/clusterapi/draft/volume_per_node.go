package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// This file checks shared volumes that form no group, because each node has its own copy.

// checkSharedWithGlobal checks the volumes that a service shares with global ones, which have a copy on each node.
func (c *dataCheck) checkSharedWithGlobal(svc *api.ServiceSpec) {
	for _, d := range c.nextGroups.Data(place.Member{Service: svc, Key: firstSlot}) {
		for _, global := range c.nextGroups.Global(d.Name) {
			// A folder belongs to its host, so placement doesn't bring the two together for it (place.Home.Globals).
			if d.Kind == api.VolumeFolder {
				continue
			}
			if global.Placement.GetNear() != "" {
				continue // it only runs beside another service, as the warning below advises
			}
			ownNodes, globalNodes := c.nodesFor(svc), c.nodesFor(global)
			switch {
			case len(ownNodes) > 0 && len(globalNodes) > 0 && len(c.nodesFor(svc, global)) == 0:
				old, oldGlobal := c.oldGroups.Service(svc.Name), c.oldGroups.Service(global.Name)
				existsAlready := old != nil && oldGlobal != nil && len(c.nodesFor(old, oldGlobal)) == 0
				c.refuseUnless(existsAlready, svc.Origin,
					"%q and the global service %q share volume %q, but no node meets the constraints of both: "+
						"change these, or give each a volume of its own", svc.Name, global.Name, d.Name)
			case len(globalNodes) > 1:
				c.warn("the global service %q has a copy of volume %q on each node, and only sees the "+
					"data of %q where that runs; near = %q keeps it to these nodes",
					global.Name, d.Name, svc.Name, svc.Name)
			}
		}
	}
}

// checkMemoryVolumes refuses a volume in memory whose services could run on different nodes, unless they share it
// already. It holds no data, so it ties no task to a node.
func (c *dataCheck) checkMemoryVolumes() {
	for _, vol := range c.next.Volumes {
		if vol.Options["type"] != api.MountTmpfs {
			continue
		}
		placedFreely := filter(c.next.Services, func(svc *api.ServiceSpec) bool {
			return spec.Mounts(svc.Task, vol.Name) && svc.Placement.GetNear() == "" && svc.Mode != api.ModeGlobal
		})
		if len(placedFreely) < 2 || c.runOnOneNode(placedFreely) {
			continue
		}
		isNewUser := func(svc *api.ServiceSpec) bool { return !spec.Mounts(taskOf(c.old, svc.Name), vol.Name) }
		existsAlready := !slices.ContainsFunc(placedFreely, isNewUser)
		c.refuseUnless(existsAlready || c.draft.isRollback, vol.Origin,
			"volume %q is in the memory of each node, so %s only share it on one node: run one near the other, "+
				"constrain them to one node, or give each a volume of its own", vol.Name, namesOf(placedFreely))
	}
}

// runOnOneNode reports whether other data, or the lack of other nodes, keeps some services together.
func (c *dataCheck) runOnOneNode(services []*api.ServiceSpec) bool {
	group := c.nextGroups.Of(services[0].Name, firstSlot)
	isOutside := func(svc *api.ServiceSpec) bool { return c.nextGroups.Of(svc.Name, firstSlot) != group }
	if group != nil && !slices.ContainsFunc(services, isOutside) {
		return true
	}
	suitable := filter(c.view.Nodes(), func(n *api.Node) bool {
		return slices.ContainsFunc(services, func(svc *api.ServiceSpec) bool { return spec.Fits(svc, n) })
	})
	return len(suitable) < 2
}
