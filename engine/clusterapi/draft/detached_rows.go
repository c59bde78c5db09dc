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

// keysOf returns the keys of the slots that a service may have.
func (c *mountCheck) keysOf(svc *api.ServiceSpec) (keys []string) {
	if svc.Mode == api.ModeGlobal {
		return spec.Names(c.view.Nodes())
	}
	for _, m := range place.MembersOf(svc) {
		keys = append(keys, m.Key)
	}
	return keys
}

// keysToCompare is like keysOf, but one slot stands for all if neither mount depends on the slot. b may be nil.
func (c *mountCheck) keysToCompare(svc *api.ServiceSpec, a, b *api.Mount) []string {
	if strings.Contains(a.Source+b.GetSource(), api.TaskPlaceholder("slot")) {
		return c.keysOf(svc)
	}
	return []string{"1"}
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
		d.Kind, d.Formerly = api.VolumeManaged, vol.GetFormerly()
	}
	d.Name = place.Member{Service: svc, Key: key}.NameOf(d)
	return c.ledger.Rows(stack.Name, d)
}

// unmounted returns the rows that no service of a stack mounts. The stack may be nil.
func (c *mountCheck) unmounted(stack *api.StackSpec, rows []*api.Volume) []*api.Volume {
	if len(rows) == 0 {
		return nil
	}
	mounted := map[string]bool{}
	for _, svc := range stack.GetServices() {
		for _, m := range svc.Task.GetMounts() {
			for _, key := range c.keysToCompare(svc, m, nil) {
				for _, row := range c.rowsAt(stack, svc, m, key) {
					mounted[row.Key()] = true
				}
			}
		}
	}
	return slices.DeleteFunc(rows, func(row *api.Volume) bool { return mounted[row.Key()] })
}

// isSameSource reports whether a mount before the release and one after it lead every slot to the same data.
func (c *mountCheck) isSameSource(svc *api.ServiceSpec, m *api.Mount, next *api.ServiceSpec, n *api.Mount) bool {
	from, to := spec.SourceOf(c.old, svc.Name, m), spec.SourceOf(c.next, next.Name, n)
	differs := func(key string) bool {
		slot := place.Member{Key: key}
		return slot.NameOf(spec.Data{Name: from}) != slot.NameOf(spec.Data{Name: to})
	}
	if from == to || !slices.ContainsFunc(c.keysToCompare(svc, m, n), differs) {
		return m.Type == n.Type
	}
	// A volume with a device is only a name for storage that exists by itself.
	a, b := spec.DeclaredVolume(c.old, m.Source).GetOptions(), spec.DeclaredVolume(c.next, n.Source).GetOptions()
	return a["device"] != "" && maps.Equal(a, b) || path.Clean(a["device"]) == to || path.Clean(b["device"]) == from
}

// isAliasOf reports whether a mount of the release, which may be nil, names a row's Docker volume as an external one.
func (c *mountCheck) isAliasOf(m *api.Mount, row *api.Volume) bool {
	return spec.DeclaredVolume(c.next, m.GetSource()).GetExternal() &&
		(m.Source == row.Former || m.Source == api.VolumeName(row.Id, row.Generation))
}

// mayHaveData reports whether tasks may have written to a copy. Only its node can rule that out: a row that says
// "empty" may be older than the first write.
func (c *mountCheck) mayHaveData(row *api.Volume) bool {
	return row.Exists && (!c.held(row).GetEmpty() || row.Missing)
}

// hasData reports whether a copy is known to have data, or makes its tasks wait instead of starting empty.
func (c *mountCheck) hasData(row *api.Volume) bool {
	h := c.held(row)
	return place.HoldsData(row) || h != nil && !h.Empty
}

// isFilled reports whether a mount without rows, which may be nil, has data on every node that may run a slot. It asks
// held about all of those, whatever the first one says.
func (c *mountCheck) isFilled(svc *api.ServiceSpec, m *api.Mount, key string) bool {
	if c.isBlind || m.GetType() != api.MountBind && !spec.DeclaredVolume(c.next, m.GetSource()).GetExternal() {
		return false
	}
	d := spec.Data{Kind: api.VolumeFolder, Name: spec.SourceOf(c.next, svc.Name, m)}
	if m.Type == api.MountVolume {
		d.Kind = api.VolumeExternal
	}
	nodes, filled := c.nodesOf(svc, m, key), 0
	for _, n := range nodes {
		names := api.TaskNames{Slot: key, Node: n.Name, Label: func(name string) string { return n.Labels[name] }}
		h := c.held(&api.Volume{
			Id: api.VolumeID(c.next.Name, d.NameFor(names)), Kind: d.Kind, Runtime: svc.Task.Runtime, NodeId: n.Id,
		})
		if h != nil && !h.Empty {
			filled++
		}
	}
	return filled > 0 && filled == len(nodes)
}

// nodesOf returns the nodes on which a slot of the release may get a mount, given its constraints and its other data.
func (c *mountCheck) nodesOf(svc *api.ServiceSpec, m *api.Mount, key string) []*api.Node {
	tied := map[string]bool{} // by id
	switch {
	case svc.Mode != api.ModeGlobal:
		for _, d := range spec.DataOf(c.next, spec.FoldersOf(nil), svc.Name, svc.Task) {
			for _, row := range c.ledger.Rows(c.next.Name, d) {
				if place.HoldsData(row) {
					tied[row.NodeId] = true
				}
			}
		}
	case strings.Contains(m.Source, api.TaskPlaceholder("slot")):
		tied[c.view.NodeNamed(key).GetId()] = true
	}
	return slices.DeleteFunc(slices.Clone(c.view.Nodes()), func(n *api.Node) bool {
		return !spec.Fits(svc, n) || len(tied) > 0 && !tied[n.Id]
	})
}
