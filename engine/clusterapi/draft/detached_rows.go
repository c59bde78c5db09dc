package draft

import (
	"maps"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// firstSlot is the key of a service's first replica. It stands for all slots where they have the same data.
const firstSlot = "1"

// slotKeys returns the keys of the slots that a service may have.
func (c *mountCheck) slotKeys(svc *api.ServiceSpec) (keys []string) {
	if svc.Mode == api.ModeGlobal {
		return spec.Names(c.view.Nodes())
	}
	for _, m := range place.MembersOf(svc) {
		keys = append(keys, m.Key)
	}
	return keys
}

// keysToCompare is like slotKeys, but the first slot stands for all unless one of the mounts differs between slots.
// That also works for a global service: for a source such as "data", rowsAt returns all copies, whatever the key.
func (c *mountCheck) keysToCompare(svc *api.ServiceSpec, mounts ...*api.Mount) []string {
	if slices.ContainsFunc(mounts, isPerSlot) {
		return c.slotKeys(svc)
	}
	return []string{firstSlot}
}

// isPerSlot reports whether a mount, which may be nil, has a source such as data-{slot}.
func isPerSlot(m *api.Mount) bool {
	return strings.Contains(m.GetSource(), api.TaskPlaceholder("slot"))
}

// rowsAt returns the rows of what a slot has at a mount, which may be nil.
func (c *mountCheck) rowsAt(stack *api.StackSpec, svc *api.ServiceSpec, m *api.Mount, key string) []*api.Volume {
	if m == nil || m.Type == api.MountTmpfs {
		return nil
	}
	d := spec.Data{Kind: api.VolumeFolder, Name: spec.SourceOf(stack, svc.Name, m)}
	if m.Type == api.MountVolume {
		vol := spec.DeclaredVolume(stack, m.Source)
		if vol.GetOptions()["type"] == "tmpfs" {
			return nil
		}
		d.Kind = api.VolumeManaged // also for an external volume: to find rows, the ledger only tells folders apart
		// With these older names, the ledger also finds Docker volumes that await adoption.
		d.Formerly = vol.GetFormerly()
	}
	d.Name = d.NameInSlot(key)
	return c.ledger.Rows(stack.Name, d)
}

// notMountedBy returns the rows that no service of a stack mounts. The stack may be nil.
func (c *mountCheck) notMountedBy(stack *api.StackSpec, rows []*api.Volume) []*api.Volume {
	if len(rows) == 0 {
		return nil
	}
	mounted := map[string]bool{}
	for _, svc := range stack.GetServices() {
		for _, m := range svc.Task.GetMounts() {
			for _, key := range c.keysToCompare(svc, m) {
				for _, row := range c.rowsAt(stack, svc, m, key) {
					mounted[row.Key()] = true
				}
			}
		}
	}
	return filter(rows, func(row *api.Volume) bool { return !mounted[row.Key()] })
}

// isSameSource reports whether a mount before the release and one after it lead every slot to the same data.
func (c *mountCheck) isSameSource(
	old *api.ServiceSpec, oldMount *api.Mount, next *api.ServiceSpec, newMount *api.Mount,
) bool {
	from, to := spec.SourceOf(c.old, old.Name, oldMount), spec.SourceOf(c.next, next.Name, newMount)
	// Different sources may still give each slot the same name, as data-1 and data-{slot} do with one replica.
	differs := func(key string) bool {
		return spec.Data{Name: from}.NameInSlot(key) != spec.Data{Name: to}.NameInSlot(key)
	}
	if from == to || !slices.ContainsFunc(c.keysToCompare(old, oldMount, newMount), differs) {
		return oldMount.Type == newMount.Type
	}
	// A volume with a device is only a name for storage that exists by itself.
	oldOptions := spec.DeclaredVolume(c.old, oldMount.Source).GetOptions()
	nextOptions := spec.DeclaredVolume(c.next, newMount.Source).GetOptions()
	if oldOptions["device"] != "" && maps.Equal(oldOptions, nextOptions) {
		return true
	}
	// One side may mount the folder directly that is the device of the other side's volume. Without a device, Clean
	// returns ".", which is neither a volume's name nor an absolute path.
	return path.Clean(oldOptions["device"]) == to || path.Clean(nextOptions["device"]) == from
}

// mountsAsExternal reports whether a mount of the release, which may be nil, names a row's Docker volume as an external
// one. Docker knows an adopted copy by row.Former, if that is set, and any other by api.VolumeName.
func (c *mountCheck) mountsAsExternal(m *api.Mount, row *api.Volume) bool {
	return spec.DeclaredVolume(c.next, m.GetSource()).GetExternal() &&
		(m.Source == row.Former || m.Source == api.VolumeName(row.Id, row.Generation))
}

// mayHaveData reports whether tasks may have written to a copy. Only its node can rule that out: a row that says
// "empty" may be older than the first write. A copy that has gone missing counts whatever its node has there now.
func (c *mountCheck) mayHaveData(row *api.Volume) bool {
	return row.Exists && (!c.reportOn(row).GetEmpty() || row.Missing)
}

// preventsEmptyStart reports whether a copy is known to have data, or makes its tasks wait instead of starting empty.
// Tasks wait for a copy that is missing, outdated or not adopted yet, and for one that is being moved or restored (see
// place.HasAssumedData).
func (c *mountCheck) preventsEmptyStart(row *api.Volume) bool {
	report := c.reportOn(row)
	return place.HasAssumedData(row) || (report != nil && !report.Empty)
}

// hasFilesOnAllNodes reports whether a mount without rows, which may be nil, has data on every node that may run a
// slot. It never stops early, so that the handler asks all of those nodes (see Draft.Detached).
func (c *mountCheck) hasFilesOnAllNodes(svc *api.ServiceSpec, m *api.Mount, key string) bool {
	// Without a row, only a host's folder or an external volume can exist already.
	mayExist := m.GetType() == api.MountBind || spec.DeclaredVolume(c.next, m.GetSource()).GetExternal()
	if c.isBlind || !mayExist {
		return false
	}
	d := spec.Data{Kind: api.VolumeFolder, Name: spec.SourceOf(c.next, svc.Name, m)}
	if m.Type == api.MountVolume {
		d.Kind = api.VolumeExternal
	}
	nodes := c.possibleNodes(svc, m, key)
	filled := 0
	for _, n := range nodes {
		names := api.TaskNames{Slot: key, Node: n.Name, Label: func(name string) string { return n.Labels[name] }}
		report := c.reportOn(&api.Volume{
			Id: api.VolumeID(c.next.Name, d.NameFor(names)), Kind: d.Kind, Runtime: svc.Task.Runtime, NodeId: n.Id,
		})
		if report != nil && !report.Empty {
			filled++
		}
	}
	return filled > 0 && filled == len(nodes)
}

// possibleNodes returns the nodes on which a slot of the release may get a mount, given its constraints and its other
// data.
func (c *mountCheck) possibleNodes(svc *api.ServiceSpec, m *api.Mount, key string) []*api.Node {
	var tied map[string]bool // the ids of the nodes that the slot is tied to, if any
	if svc.Mode != api.ModeGlobal {
		tied = c.nodesWithDataOf(svc)
	} else if isPerSlot(m) {
		// The key is a node's name. With any other source, it stands for the slots on all nodes (see keysToCompare).
		tied = map[string]bool{c.view.NodeNamed(key).GetId(): true}
	}
	return filter(c.view.Nodes(), func(n *api.Node) bool {
		return spec.Fits(svc, n) && (len(tied) == 0 || tied[n.Id])
	})
}

// nodesWithDataOf returns the ids of the nodes with data that all slots of a service mount. It doesn't find a single
// slot's data, such as data-{slot}. Such a slot counts as free to run on any node, which errs toward a warning.
func (c *mountCheck) nodesWithDataOf(svc *api.ServiceSpec) map[string]bool {
	nodes := map[string]bool{}
	for _, d := range pinningData(c.next, svc.Name, svc.Task) {
		for _, row := range c.ledger.Rows(c.next.Name, d) {
			if place.HasAssumedData(row) {
				nodes[row.NodeId] = true
			}
		}
	}
	return nodes
}

// pinningData returns the volumes that tie a task to a node, and the host's folders that it writes to. It leaves out
// the folders that only tie the task because another service writes to them.
func pinningData(stack *api.StackSpec, service string, task *api.TaskSpec) []spec.Data {
	noOtherWriters := spec.FoldersOf(nil)
	return spec.DataOf(stack, noOtherWriters, service, task)
}

// belongsTo reports whether a copy has the data of one of a service's slots.
func (c *mountCheck) belongsTo(row *api.Volume, svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		return strings.HasPrefix(slot, spec.ServiceID(c.next.Name, svc.Name)+".")
	})
}
