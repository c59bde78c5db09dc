package draft

import (
	"errors"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// writer is a service that writes to a volume of Docker.
type writer struct {
	stack       string
	svc         *api.ServiceSpec
	data        spec.Data
	dockerNames []string // only for a managed volume
}

// CheckWriters refuses to start a stopped stack while another one writes to one of its volumes.
func CheckWriters(v state.View, stack string) error {
	running := Running(v, stack)
	if running == nil {
		return nil
	}
	c := &dataCheck{view: v, ledger: place.NewLedger(v), old: running, next: running}
	const startsStack = true
	c.checkSecondWriters(startsStack)
	return errors.Join(c.problems...)
}

// checkSecondWriters refuses a release in which services write to one Docker volume under two names. For example, the
// volume "data" of stack shop is orch_shop_data in Docker, and another stack mounts that as an external volume. orch
// takes them for different volumes, so neither writer would wait for the other to stop. startsStack means that the
// stack is stopped until then.
func (c *dataCheck) checkSecondWriters(startsStack bool) {
	ours := c.writersOf(c.next)
	if len(ours) == 0 {
		return
	}
	all := slices.Clone(ours)
	running := c.writersOf(c.old)
	for _, st := range c.view.Stacks() {
		if st.Name != c.next.Name && !st.Stopped { // a stopped one is checked when it starts
			all = append(all, c.writersOf(Running(c.view, st.Name))...)
		}
	}
	for _, external := range all {
		if external.data.Kind != api.VolumeExternal {
			continue
		}
		for _, managed := range all {
			if managed.data.Kind == api.VolumeManaged && slices.Contains(managed.dockerNames, external.data.Name) {
				c.checkWriterPair(managed, external, running, startsStack)
			}
		}
	}
}

// checkWriterPair reports two writers of one Docker volume. running has the stack's present writers.
func (c *dataCheck) checkWriterPair(managed, external writer, running []writer, startsStack bool) {
	if managed.data.Shared && external.data.Shared {
		return
	}
	ours, other := external, managed
	if ours.stack != c.next.Name {
		ours, other = managed, external
	}
	if ours.stack != c.next.Name {
		return // both belong to other stacks
	}
	writesAlready := func(w writer) bool {
		return w.stack != c.next.Name || slices.ContainsFunc(running, func(old writer) bool {
			return old.svc.Name == w.svc.Name && old.data.Name == w.data.Name
		})
	}
	// The other stack may have begun to write while this one was stopped.
	startsBesideOther := startsStack && other.stack != ours.stack
	existsAlready := writesAlready(managed) && writesAlready(external) && !startsBesideOther
	c.refuseUnless(existsAlready, ours.svc.Origin,
		"the external volume %q of %s is volume %q, which %s writes to, and a second writer can corrupt it: "+
			"mount it with read_only = True, stop stack %q first, or declare both with shared = True",
		external.data.Name, spec.ServiceID(external.stack, external.svc.Name),
		api.VolumeID(managed.stack, managed.data.Name), spec.ServiceID(managed.stack, managed.svc.Name), other.stack)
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
			// Docker's names of all managed volumes start with "orch" (see api.VolumeName).
			foreign := d.Kind == api.VolumeExternal && !strings.HasPrefix(d.Name, "orch")
			if !d.Writes || d.Kind == api.VolumeFolder || foreign {
				continue
			}
			for _, m := range place.MembersOf(svc) {
				w := writer{stack: stack.Name, svc: svc, data: d}
				w.data.Name = m.NameOf(d)
				if d.Kind == api.VolumeManaged {
					w.dockerNames = c.dockerNames(stack.Name, w.data)
				}
				all = append(all, w)
				if w.data.Name == d.Name {
					break // the name doesn't depend on the slot, so one writer stands for all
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
