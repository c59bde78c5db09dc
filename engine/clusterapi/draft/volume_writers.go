package draft

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/place"
)

// writer is a service that writes to a volume of Docker.
type writer struct {
	stack string
	svc   *api.ServiceSpec
	data  spec.Data
	names []string // that the volume has in Docker
}

// secondWriters refuses an external volume that is one which orch manages, if services write to it under both names.
// Neither would wait for the other to stop.
func (c *dataCheck) secondWriters() {
	mine := c.writersOf(c.stack)
	if len(mine) == 0 {
		return
	}
	all, before := slices.Clone(mine), c.writersOf(Running(c.view, c.stack.Name))
	for _, st := range c.view.Stacks() {
		if st.Name != c.stack.Name {
			all = append(all, c.writersOf(Running(c.view, st.Name))...)
		}
	}
	for _, second := range all {
		if second.data.Kind != api.VolumeExternal {
			continue
		}
		for _, first := range all {
			if first.data.Kind != api.VolumeManaged || !slices.Contains(first.names, second.data.Name) ||
				first.data.Shared && second.data.Shared || first.stack != c.stack.Name && second.stack != c.stack.Name {
				continue
			}
			isOld := func(w writer) bool {
				return w.stack != c.stack.Name || slices.ContainsFunc(before, func(old writer) bool {
					return old.svc.Name == w.svc.Name && old.data.Name == w.data.Name
				})
			}
			ours, other := second, first
			if second.stack != c.stack.Name {
				ours, other = first, second
			}
			c.report(isOld(first) && isOld(second) || c.view.Stack(other.stack).GetStopped(), ours.svc.Origin,
				"the external volume %q of %s is volume %q, which %s writes to, and a second writer can corrupt it: "+
					"mount it with read_only = True, stop stack %q first, or declare both with shared = True",
				second.data.Name, spec.ServiceID(second.stack, second.svc.Name),
				api.VolumeID(first.stack, first.data.Name), spec.ServiceID(first.stack, first.svc.Name), other.stack)
		}
	}
}

// writersOf returns the writers of a stack, which may be nil: to managed volumes, and to external ones that are named
// like those.
func (c *dataCheck) writersOf(stack *api.StackSpec) (all []writer) {
	folders := spec.FoldersOf(stack)
	for _, svc := range stack.GetServices() {
		if svc.Task.GetRuntime() != api.RuntimeDocker {
			continue
		}
		for _, d := range spec.DataOf(stack, folders, svc.Name, svc.Task) {
			foreign := d.Kind == api.VolumeExternal && !strings.HasPrefix(d.Name, "orch")
			if !d.Writes || d.Kind == api.VolumeFolder || foreign {
				continue
			}
			for _, m := range place.MembersOf(svc) {
				w := writer{stack: stack.Name, svc: svc, data: d}
				if w.data.Name = m.NameOf(d); d.Kind == api.VolumeManaged {
					w.names = c.dockerNames(stack.Name, w.data)
				}
				if all = append(all, w); w.data.Name == d.Name {
					break
				}
			}
		}
	}
	return all
}

// dockerNames returns the names that the copies of a managed volume have in Docker, or that its first one will have.
func (c *dataCheck) dockerNames(stack string, d spec.Data) (names []string) {
	for _, row := range c.ledger.Rows(stack, d) {
		names = append(names, api.VolumeName(row.Id, row.Generation))
	}
	if len(names) == 0 {
		return []string{api.VolumeName(api.VolumeID(stack, d.Name), 0)}
	}
	return names
}
