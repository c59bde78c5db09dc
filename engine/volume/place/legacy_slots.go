// Legacy: clusters from before 0.1.0 (5521930), which have no rows for volumes and don't track their writers.

package place

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Older versions of orch had no rows for volumes. They only bound a slot to a node (Slot.NodeId). This file works out
// the rows from that: if db.1 is bound to node a and mounts data, then a has a copy of data that lists db.1.
//
// Placement uses these rows until all engines are upgraded, and volume.Migrate then stores them. In case of doubt a row
// is marked as existing, so that its task waits for the data instead of starting empty.

// Unrecorded returns the rows that a stack's slots and tasks imply and that the view lacks: what a cluster knew about
// its data before it recorded volumes. Rows that exist already, also in the trash, are left out.
func Unrecorded(v state.View, stack string) []*api.Volume {
	d := &deriver{view: v, stack: stack, rowAt: map[location]*api.Volume{}, lastNumber: map[string]uint64{}}
	for _, svc := range v.ServicesOf(stack) {
		if len(svc.Spec.Task.GetMounts())+len(svc.StableSpec.GetTask().GetMounts()) == 0 {
			continue
		}
		for slot, tasks := range v.SlotTasks(svc.Id) {
			for _, m := range mountsOfSlot(v, svc, slot, tasks) {
				d.add(m)
			}
		}
	}
	// Readers come last, because the service that writes to their folder may come after them in the loop above.
	for _, r := range d.readers {
		if row := d.rowAt[r.location]; row != nil {
			addSlot(row, r.slot)
			row.PerNode = false // RefreshRows sets it again if all of the row's slots are global
		}
	}
	return d.rows
}

// deriver collects the rows for Unrecorded.
type deriver struct {
	view       state.View
	stack      string
	rows       []*api.Volume
	rowAt      map[location]*api.Volume
	lastNumber map[string]uint64 // by the id of a volume
	readers    []reader
}

// location is the ids of a volume and of a node.
type location struct{ volume, node string }

// reader is a slot that only reads a folder. It gets no row of its own, but joins one that a writer has on its node.
type reader struct {
	location location
	slot     string
}

// slotMount is a volume or folder of one slot, with the tasks that tell where its data is.
type slotMount struct {
	svc      *api.Service
	slot     *api.Slot
	data     spec.Data
	allTasks []*api.Task // the slot's tasks that the cluster hasn't deleted yet
	mounters []*api.Task // the placed ones that mount the data, newest first
}

// mountsOfSlot returns each volume and folder of a slot once, as the first of versionsInUse declares it. tasks are the
// slot's, oldest first.
func mountsOfSlot(v state.View, svc *api.Service, slot *api.Slot, tasks []*api.Task) (mounts []slotMount) {
	for _, version := range versionsInUse(svc, slot, tasks) {
		for _, data := range v.DataOf(svc.Id, version) {
			if slices.ContainsFunc(mounts, func(m slotMount) bool { return m.data.Name == data.Name }) {
				continue
			}
			mounts = append(mounts, slotMount{
				svc: svc, slot: slot, data: data, allTasks: tasks, mounters: tasksThatMount(v, tasks, data.Name),
			})
		}
	}
	return mounts
}

// versionsInUse returns the version that a slot should run, and then any that it still runs or would be rolled back to.
func versionsInUse(svc *api.Service, slot *api.Slot, tasks []*api.Task) []string {
	versions := []string{slot.Version}
	for _, t := range slices.Backward(tasks) {
		runsOrMayReturn := state.Live(t) || t.Version == svc.StableVersion
		if isPlaced(t) && runsOrMayReturn && !slices.Contains(versions, t.Version) {
			versions = append(versions, t.Version)
		}
	}
	return versions
}

// tasksThatMount returns the placed tasks that mount a volume or folder, newest first.
func tasksThatMount(v state.View, tasks []*api.Task, name string) (mounters []*api.Task) {
	hasName := func(data spec.Data) bool { return data.Name == name }
	for _, t := range slices.Backward(tasks) {
		if isPlaced(t) && slices.ContainsFunc(v.DataOf(t.ServiceId, t.Version), hasName) {
			mounters = append(mounters, t)
		}
	}
	return mounters
}

// locate returns the id of the node that has the data, or "" if no node is known.
func (m slotMount) locate(v state.View) string {
	if m.svc.Spec.Mode == api.ModeGlobal {
		if len(m.mounters) == 0 {
			return "" // if the slot's node has a copy, it will report it
		}
		return v.NodeNamed(state.SlotNode(m.slot)).GetId()
	}
	// A slot was bound to the node of its volumes, and waits for it even if it was removed.
	if m.slot.NodeId != "" && m.data.Kind != api.VolumeFolder {
		return m.slot.NodeId
	}
	// Slots were never bound to folders, and job slots were not bound between runs.
	node := m.lastNode()
	if v.Node(node) == nil {
		return "" // if an operator has removed the node, the slot was free to go on without it
	}
	return node
}

// lastNode returns where a task last started with the data, or else was placed with it, or else the slot's node.
func (m slotMount) lastNode() string {
	if i := slices.IndexFunc(m.mounters, hasStarted); i >= 0 {
		return m.mounters[i].NodeId
	}
	if len(m.mounters) > 0 {
		return m.mounters[0].NodeId
	}
	return m.slot.NodeId
}

// mayExistOn reports whether a task may have started with the data on the node that locate has found.
func (m slotMount) mayExistOn(node string) bool {
	if slices.ContainsFunc(m.mounters, func(t *api.Task) bool { return t.NodeId == node && hasStarted(t) }) {
		return true
	}
	if !slices.ContainsFunc(m.allTasks, isPlaced) {
		return true // the tasks that gave the slot its node were deleted, as when their stack was stopped
	}
	if len(m.mounters) == 0 {
		return false // the slot's tasks run without the mount, so it is new
	}
	// The task that started may have been deleted since, as happens when newer ones keep failing.
	tasksEverCreated := m.slot.Attempts
	return tasksEverCreated > uint64(len(m.allTasks))
}

// add lists a slot in the row of its data, which it creates if necessary.
func (d *deriver) add(m slotMount) {
	node := m.locate(d.view)
	if node == "" {
		return
	}
	at := location{volume: d.volumeID(m, node), node: node}
	if m.data.Kind == api.VolumeFolder && !m.data.Writes {
		d.readers = append(d.readers, reader{at, m.slot.Id})
		return
	}
	row := d.rowAt[at]
	if row == nil {
		if rowOn(d.view.Copies(at.volume), node) != nil {
			return // it is recorded already
		}
		row = d.createRow(m, at)
	}
	addSlot(row, m.slot.Id)
	if m.mayExistOn(node) {
		row.Exists = true
	}
	if m.svc.Spec.Mode != api.ModeGlobal {
		row.PerNode = false
	}
}

// volumeID returns the id of a slot's data on a node, with the placeholders in its name filled in.
func (d *deriver) volumeID(m slotMount, node string) string {
	names := state.SlotNames(d.view, &api.Slot{ServiceId: m.svc.Id, Key: m.slot.Key, NodeId: node})
	names.Node = d.nodeName(node) // SlotNames doesn't know removed nodes
	return api.VolumeID(d.stack, m.data.NameFor(names))
}

// createRow adds a row that lists no slot yet.
func (d *deriver) createRow(m slotMount, at location) *api.Volume {
	next, _ := d.view.NextCopy(at.volume)
	d.lastNumber[at.volume] = max(next, d.lastNumber[at.volume]+1) // the view doesn't have the rows derived so far
	row := &api.Volume{
		Id:       at.volume,
		Number:   d.lastNumber[at.volume],
		Kind:     m.data.Kind,
		Runtime:  m.svc.Spec.Task.GetRuntime(),
		NodeId:   at.node,
		NodeName: cmp.Or(d.nodeName(at.node), at.node),
		PerNode:  true, // until a slot joins that isn't global
		OnRemove: m.data.OnRemove,
	}
	d.rowAt[at] = row
	d.rows = append(d.rows, row)
	return row
}

// nodeName returns the name of a node that may have been removed, or "" if the cluster has forgotten it.
func (d *deriver) nodeName(id string) string {
	if node := d.view.Node(id); node != nil {
		return node.Name
	}
	for _, gone := range d.view.Cluster().GetRemoved() {
		if gone.Id == id {
			return gone.Name
		}
	}
	return ""
}

// unrecorded returns the rows that are derived from a stack's slots, or nil once the cluster records volumes.
func (l *Ledger) unrecorded(stack string) []*api.Volume {
	rows, known := l.derived[stack]
	if !known && !l.storesRows {
		rows = Unrecorded(l.view, stack)
		l.derived[stack] = rows
	}
	return rows
}

// tracksWriters reports whether the cluster sets Volume.Written.
func (l *Ledger) tracksWriters() bool { return l.view.Cluster().GetVersion() >= state.KnowsWriters }
