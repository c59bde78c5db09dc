package draft

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// lossByRemoval returns the data at a mount of a service that the release drops, unless other services go on using it.
func (c *mountCheck) lossByRemoval(svc *api.ServiceSpec, m *api.Mount) detachment {
	loss := detachment{service: svc, target: path.Clean(m.Target), cause: serviceRemoved}
	for _, key := range c.keysToCompare(svc, m) {
		loss.rows = append(loss.rows, c.rowsAt(c.old, svc, m, key)...)
	}
	loss.rows = filter(c.notMountedBy(c.next, loss.rows), c.mayHaveData)
	return loss
}

// lossOnReturn returns the data that a new service had before it or its stack was removed, if it now writes to
// something that has never existed instead. Only the rows remember it, and they don't know its targets.
func (c *mountCheck) lossOnReturn(svc *api.ServiceSpec) detachment {
	newMounts := c.writableMountsWithoutRows(svc)
	if len(newMounts) == 0 {
		return detachment{}
	}
	loss := detachment{cause: replacedBySource, service: svc, newMount: newMounts[0]}
	for _, row := range c.view.VolumesOf(c.next.Name) {
		wasItsData := outlivesService(row) && c.belongsTo(row, svc)
		getsItBack := func(m *api.Mount) bool { return c.mountsAsExternal(m, row) }
		if wasItsData && !slices.ContainsFunc(newMounts, getsItBack) && c.mayHaveData(row) {
			loss.rows = append(loss.rows, row)
		}
	}
	// A copy that some service mounts, now or after the release, wasn't left behind.
	loss.rows = c.notMountedBy(c.old, c.notMountedBy(c.next, loss.rows))
	if len(loss.rows) == 0 {
		return detachment{}
	}
	var emptyMounts []*api.Mount
	for _, m := range newMounts {
		for _, key := range c.keysToCompare(svc, m) {
			if !c.hasFilesOnAllNodes(svc, m, key) {
				emptyMounts = append(emptyMounts, m)
			}
		}
	}
	if len(emptyMounts) > 0 {
		loss.newMount = emptyMounts[0]
		loss.startsEmpty = true
	}
	loss.target = path.Clean(loss.newMount.Target)
	return loss
}

// writableMountsWithoutRows returns the mounts at which a service of the release writes to data that has no copy yet.
func (c *mountCheck) writableMountsWithoutRows(svc *api.ServiceSpec) []*api.Mount {
	data := pinningData(c.next, svc.Name, svc.Task)
	return filter(svc.Task.GetMounts(), func(m *api.Mount) bool {
		isWritten := func(d spec.Data) bool { return d.Writes && d.Name == spec.SourceOf(c.next, svc.Name, m) }
		hasRows := func(key string) bool { return len(c.rowsAt(c.next, svc, m, key)) > 0 }
		return slices.ContainsFunc(data, isWritten) && !slices.ContainsFunc(c.keysToCompare(svc, m), hasRows)
	})
}

// outlivesService reports whether a copy is meant to stay when its service is removed.
func outlivesService(row *api.Volume) bool {
	return !row.InTrash() && row.OnRemove != api.OnRemoveDelete
}

// lossesOfRemovedStack returns the data of a removed stack that the release doesn't mount, by the service that had it.
// Whether a new service has taken its place is unknown, so this needs no confirmation.
func (c *mountCheck) lossesOfRemovedStack() (all []detachment) {
	for _, row := range c.notMountedBy(c.next, c.view.VolumesOf(c.next.Name)) {
		if !outlivesService(row) || len(row.Slots) == 0 || !c.mayHaveData(row) {
			continue
		}
		// A shared copy is reported once, for the service of its first slot: db for shop/db.1.
		_, slot := spec.SplitServiceID(row.Slots[0])
		name, _, _ := strings.Cut(slot, ".")
		if i := slices.IndexFunc(all, func(loss detachment) bool { return loss.service.Name == name }); i >= 0 {
			all[i].rows = append(all[i].rows, row)
		} else if spec.Find(c.next.Services, name) == nil {
			gone := &api.ServiceSpec{Name: name}
			all = append(all, detachment{service: gone, rows: []*api.Volume{row}, cause: serviceRemoved})
		}
	}
	return all
}
