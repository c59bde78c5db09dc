package state

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Who uses a copy of a volume, which a row records. There are three questions, from the narrowest to the widest:
//   - VolumeUsers: which slots use this very copy now?
//   - DeclarationOf: how do the present specs mount the volume, on any node?
//   - Mounters: which specs may mount it, including those that a rollback or a queued release would bring?
//
// A declared name may have placeholders for the slot or the node, which a row's name has filled in. spec.MayName
// compares the two.

// VolumeUsers returns the slots that use a row: declared or sleeping ones that mount it, and those whose tasks on it
// haven't ended.
func (v View) VolumeUsers(row *api.Volume) (slots []string) {
	if row.InTrash() {
		return nil
	}
	for _, id := range row.Slots {
		if slot := v.Slot(id); slot != nil && v.usesVolume(slot, row) {
			slots = append(slots, id)
		}
	}
	return slots
}

// usesVolume reports whether a slot that a row names still uses it.
func (v View) usesVolume(slot *api.Slot, row *api.Volume) bool {
	key := SlotNode(slot) // its number or, for a global service, its node's name
	isRow := func(d spec.Data) bool { return spec.MayName(d.NameInSlot(key), row.Name()) }
	mounts := func(version string) bool { return slices.ContainsFunc(v.DataOf(slot.ServiceId, version), isRow) }

	isWanted := !slot.Removed || v.IsSlotAsleep(slot)
	if isWanted && !v.Service(slot.ServiceId).GetRemoved() && mounts(v.ComingVersion(slot)) {
		return true
	}
	return slices.ContainsFunc(v.TasksIn(slot.Id), func(t *api.Task) bool {
		return Live(t) && t.NodeId == row.NodeId && mounts(t.Version)
	})
}

// Mounters returns the names and tasks of the services that mount a row's volume, or a folder that overlaps its own.
// It considers PossibleSpecs, and the older versions that still run.
func (v View) Mounters(row *api.Volume) (mounters []*api.ServiceSpec) {
	stack := &api.StackSpec{Name: row.Stack()} // mountsRow only needs the name, for placeholders
	for _, s := range v.PossibleSpecs(stack.Name) {
		if mountsRow(stack, s.Name, s.Task, row) {
			mounters = append(mounters, s)
		}
	}
	for _, svc := range v.ServicesOf(stack.Name) {
		mounts := func(task *api.TaskSpec) bool { return mountsRow(stack, svc.Name, task, row) }
		if !v.hasVersion(svc.Id, mounts) {
			continue // there is no need to read its tasks
		}
		seen := map[string]bool{}
		for _, t := range v.TasksOf(svc.Id) {
			if !Live(t) || seen[t.Version] {
				continue
			}
			seen[t.Version] = true
			if task := v.Version(svc.Id, t.Version).GetTask(); mounts(task) {
				mounters = append(mounters, &api.ServiceSpec{Name: svc.Name, Task: task})
			}
		}
	}
	return mounters
}

// mountsRow reports whether a task of a service may mount a row's volume, or a folder that overlaps its own.
func mountsRow(stack *api.StackSpec, service string, task *api.TaskSpec, row *api.Volume) bool {
	for _, m := range task.GetMounts() {
		source := spec.SourceOf(stack, service, m)
		if spec.MayName(source, row.Name()) {
			return true
		}
		if m.Type == api.MountBind && spec.Overlap(source, row.Name()) {
			return true
		}
	}
	return false
}

// Declaration is what the services of a stack say about a volume.
type Declaration int

// The declarations.
const (
	Undeclared Declaration = iota // no service mounts it
	Pinned                        // it ties tasks to its node, also if the service has none now
	Unpinned                      // it is the same on every node, so tasks use it whatever its rows say
	OfOneTask                     // it is named after a task, and no other will use it
)

// DeclarationOf returns how the services of a row's stack declare its volume. It reads all of them.
func (v View) DeclarationOf(row *api.Volume) Declaration {
	isRow := func(d spec.Data) bool { return spec.MayName(d.Name, row.Name()) }
	found := Undeclared
	for _, svc := range v.ServicesOf(row.Stack()) {
		if svc.Removed {
			continue
		}
		if slices.ContainsFunc(v.DataOf(svc.Id, svc.Version), isRow) { // DataOf only has what ties tasks to a node
			return Pinned
		}
		// The service may mount it without being tied to it. A later service may still pin it.
		for _, m := range svc.Spec.GetTask().GetMounts() {
			if !mayBeUnpinnedData(m) || !spec.MayName(path.Clean(m.Source), row.Name()) {
				continue
			}
			if isNamedAfterTask(m.Source) {
				found = OfOneTask
			} else {
				found = Unpinned
			}
		}
	}
	return found
}

// mayBeUnpinnedData reports whether a mount is a volume, or a folder that is declared to be the same on every node.
func mayBeUnpinnedData(m *api.Mount) bool {
	if m.Type == api.MountBind {
		return m.Unpinned
	}
	return m.Type != api.MountTmpfs
}

// isNamedAfterTask reports whether a name has a placeholder that depends on the id of a task.
func isNamedAfterTask(name string) bool {
	withID := api.TaskNames{ID: "*"}.Fill(name)
	withoutID := api.TaskNames{}.Fill(name)
	return withID != withoutID
}

// VolumeSpecOf returns the volume that a stack declares under a name whose placeholders are filled in, or nil.
func VolumeSpecOf(stack *api.StackSpec, name string) *api.VolumeSpec {
	if exact := spec.DeclaredVolume(stack, name); exact != nil {
		return exact
	}
	var best *api.VolumeSpec // of "db-{slot}" and "db-logs-{slot}", the longer one is meant if both match
	for _, vol := range stack.GetVolumes() {
		if spec.MayName(vol.Name, name) && len(vol.Name) > len(best.GetName()) {
			best = vol
		}
	}
	return best
}

// IsLostWithNode reports whether the cluster would lose data, or a slot its place, if a row's node were removed.
func (v View) IsLostWithNode(row *api.Volume) bool {
	if row.InTrash() {
		return false // otherwise no node could be retired within two days of a move
	}
	if row.PerNode && row.Kind == api.VolumeFolder {
		return false // a global service has such a folder on each node
	}
	if row.Busy() || len(v.VolumeUsers(row)) > 0 {
		return true // an operation or a slot is using it
	}
	if row.Unowned && !row.Exists {
		// The node has a volume of this name that no cluster has created, and that an operator may adopt.
		return v.DeclarationOf(row) == Pinned // tasks that would wait for its adoption must not start empty instead
	}
	if !row.Exists || v.isConfirmedEmpty(row) {
		return false // its node has never created it, or it has nothing to lose
	}
	// The copy has data that no slot uses. That still counts, unless the stack says that it doesn't depend on this
	// node.
	declaration := v.DeclarationOf(row)
	return declaration == Undeclared || declaration == Pinned
}

// isConfirmedEmpty reports whether a node that is up has reported a copy as empty, and no writer has run on it since.
func (v View) isConfirmedEmpty(row *api.Volume) bool {
	if !row.Empty || row.Written || row.Missing { // Missing: the node had the copy, and no longer finds it
		return false
	}
	return v.Node(row.NodeId).GetStatus() == api.NodeUp
}

// ExternalVolumes returns the names of the volumes of a task that orch doesn't create: they must exist on its node.
// Those named after the node aren't known before it is chosen, and left out.
func (v View) ExternalVolumes(t *api.Task) (names []string) {
	task := v.Version(t.ServiceId, t.Version).GetTask()
	if spec.FirstVolume(task) == nil {
		return nil
	}
	stack := v.StackOf(v.Service(t.ServiceId), t.Version)
	for _, m := range task.Mounts {
		if m.Type == api.MountVolume && !api.PerNode(m.Source) && spec.DeclaredVolume(stack, m.Source).GetExternal() {
			names = append(names, NamesOf(v, t).Fill(m.Source))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
