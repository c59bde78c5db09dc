package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A console runs beside the service's tasks, and must neither become a second writer of their data nor create an empty
// volume. So each mount is passed on as declared, made read-only, or left out. For example, the console of a database
// gets the database's volume read-only, and only on the node that has that volume.

// nowhere is the path that a process gets for a volume that isn't mounted. Without any, "$ORCH_MOUNT_DATA/file" would
// be in the root folder of the host.
const nowhere = "/dev/null/not-mounted"

// onlySharedWritable is why a console can't write to an exclusive volume.
const onlySharedWritable = "a console only writes to shared ones"

// addMounts gives a placed console the declared mounts that are safe, and returns a note about each of the others.
func addMounts(v state.View, c *api.StartConsole, declared *api.TaskSpec) (notes []string) {
	svc := v.Service(c.ServiceId)
	// The console has no id yet. "TASK" only shows up in notes, as mounts that are named after a task are left out.
	plan := mountPlan{
		view: v, console: c, stackName: svc.Stack, stack: v.FindDeclaringStack(svc, declared),
		names:     state.NamesOf(v, &api.Task{Id: "TASK", ServiceId: svc.Id, SlotId: c.SlotId, NodeId: c.NodeId}),
		isProcess: declared.Runtime == api.RuntimeProcess,
	}
	folders := spec.FoldersOf(plan.stack)
	c.Generations = map[string]uint64{}
	for _, m := range declared.Mounts {
		what := fmt.Sprintf("%s %q at %s", m.Type, plan.names.Fill(m.Source), m.Target)
		// DataOf takes a whole task, so it gets one that only has this mount.
		data := spec.DataOf(plan.stack, folders, svc.Name, &api.TaskSpec{Mounts: []*api.Mount{m}})
		generations, why := plan.findData(data)
		if why == "" {
			why = plan.whyUnsafe(m, data)
		}
		if why != "" {
			notes = append(notes, what+" is not mounted: "+why)
			plan.pointNowhere(m)
			continue
		}
		m = proto.CloneOf(m)
		if isSecondWriter(v, svc.Stack, m) {
			m.ReadOnly = true
			notes = append(notes, what+" is read-only: "+onlySharedWritable)
		}
		c.Task.Mounts = append(c.Task.Mounts, m)
		maps.Copy(c.Generations, generations)
	}
	return notes
}

// mountPlan is the working set of addMounts.
type mountPlan struct {
	view      state.View
	console   *api.StartConsole
	stackName string
	stack     *api.StackSpec
	names     api.TaskNames // fills in the placeholders of mounts
	isProcess bool          // the console runs on the host, not in a container
}

// whyUnsafe returns why the console can't have a mount, not even read-only, or "". data is what the engine tracks of
// it.
func (p mountPlan) whyUnsafe(m *api.Mount, data []spec.Data) string {
	if strings.Contains(m.Source, api.TaskPlaceholder("id")) {
		return "each task has its own"
	}
	// A volume that is tied to no node, because it is unpinned or on a network drive, has no entry in data. The stack
	// always declares such a volume, since an undeclared one counts as tied.
	isUntrackedVolume := m.Type == api.MountVolume && len(data) == 0
	if isUntrackedVolume && !p.canMountWithoutCreating(spec.DeclaredVolume(p.stack, m.Source)) {
		return "node " + p.names.Node + " may have no copy of it"
	}
	// Read-only is no protection for these: a process reaches its volumes by their paths on the host, and a driver may
	// detach a disk from its writer.
	if (p.isProcess || isUntrackedVolume) && isSecondWriter(p.view, p.stackName, m) {
		return onlySharedWritable
	}
	return ""
}

// pointNowhere gives a process an unusable path for a volume that it doesn't get.
func (p mountPlan) pointNowhere(m *api.Mount) {
	if !p.isProcess || m.Type != api.MountVolume {
		return
	}
	variable := "ORCH_MOUNT_" + api.EnvName(p.names.Fill(cmp.Or(m.Alias, m.Source)))
	// Merge creates the map if the task has no environment.
	proto.Merge(p.console.Task, &api.TaskSpec{Env: map[string]string{variable: nowhere}})
}

// findData returns the generations of some data on the node of a console, or why it can't have that data.
func (p mountPlan) findData(data []spec.Data) (generations map[string]uint64, why string) {
	generations = map[string]uint64{}
	for _, d := range data {
		id := api.VolumeID(p.names.Stack, d.NameFor(p.names))
		row := p.view.CopyOn(id, p.console.NodeId)
		if !row.GetExists() || p.slotHasOtherCopy(id, row) {
			return nil, "node " + p.names.Node + " doesn't have its data"
		}
		// Tasks don't get such a copy either: it is gone from its node, has no cluster's labels, or was replaced.
		if row.Missing || row.Unowned || row.Outdated {
			return nil, "its data is unusable: see `orch volume ls`"
		}
		// The console only writes to shared mounts: addMounts makes an exclusive one read-only, or leaves it out.
		consoleWrites := d.Writes && d.Shared
		// An operation halts during its steps in which no task may run on the volume.
		if row.GetOperation().Halts() || (consoleWrites && mayAwaitSnapshot(p.view, row)) {
			return nil, "it is being moved, copied or replaced"
		}
		// The generation tells this data from what a restore or a move may replace it with. As in Task.generations, a
		// volume without an entry has generation 0.
		if row.Generation > 0 {
			generations[id] = row.Generation
		}
	}
	return generations, ""
}

// slotHasOtherCopy reports whether the console's slot uses another copy of a volume than the one on the console's node.
// For example, the node of db.1 is down, and its console lands on a node with a leftover copy, which isn't db.1's data.
func (p mountPlan) slotHasOtherCopy(id string, local *api.Volume) bool {
	isOfSlot := func(row *api.Volume) bool { return !row.InTrash() && slices.Contains(row.Slots, p.console.SlotId) }
	return !isOfSlot(local) && slices.ContainsFunc(p.view.Copies(id), isOfSlot)
}

// canMountWithoutCreating reports whether a console can mount a volume that is tied to no node without creating an
// empty one.
func (p mountPlan) canMountWithoutCreating(vol *api.VolumeSpec) bool {
	// With a driver or options, as for NFS, the data is elsewhere. An external volume is never created.
	hasOtherDriver := vol.Driver != "" && vol.Driver != "local"
	if vol.External || hasOtherDriver || len(vol.Options) > 0 {
		return true
	}
	// This volume is local, but unpinned. It is only known to exist where a task of the slot has started.
	return slices.ContainsFunc(p.view.TasksOf(p.console.ServiceId), func(t *api.Task) bool {
		return t.NodeId == p.console.NodeId && t.SlotId == p.console.SlotId && t.Status.GetStartedAt() != nil
	})
}

// isSecondWriter reports whether a mount writes to something that a stack's task may need exclusively. That holds even
// while no such task runs, since one may start at any time.
func isSecondWriter(v state.View, stack string, m *api.Mount) bool {
	isExclusiveUse := func(o *api.Mount) bool {
		isSameSource := o.Type == m.Type && o.Source == m.Source
		return isSameSource && spec.WhyExclusive(&api.TaskSpec{Mounts: []*api.Mount{o}}) != ""
	}
	if isExclusiveUse(m) {
		return true
	}
	if m.ReadOnly {
		return false
	}
	// This mount is shared, but another service or version may mount the same source exclusively.
	return slices.ContainsFunc(v.PossibleSpecs(stack), func(s *api.ServiceSpec) bool {
		return slices.ContainsFunc(s.Task.GetMounts(), isExclusiveUse)
	})
}

// mayAwaitSnapshot reports whether a release may be waiting until nothing writes to a row: to complete a snapshot, or
// to put one back. It errs on the safe side, and counts the snapshots of all copies of the volume.
func mayAwaitSnapshot(v state.View, row *api.Volume) bool {
	r := v.Underway(row.Stack())
	return r != nil && slices.ContainsFunc(v.VolumeSnapshotsOf(row.Stack()), func(snap *api.Volume) bool {
		return snap.Id == row.Id && (state.IsIncomplete(snap) || state.TakesDataBack(r))
	})
}
