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
			d.addDataOfSlot(svc, slot, tasks)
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

// addDataOfSlot adds the data of the versions that a slot should run, runs, or would be rolled back to. tasks are the
// slot's, oldest first.
func (d *deriver) addDataOfSlot(svc *api.Service, slot *api.Slot, tasks []*api.Task) {
	versions := []string{slot.Version}
	for _, t := range slices.Backward(tasks) {
		runsOrMayReturn := state.Live(t) || t.Version == svc.StableVersion
		if isPlaced(t) && runsOrMayReturn && !slices.Contains(versions, t.Version) {
			versions = append(versions, t.Version)
		}
	}
	seen := map[string]bool{}
	for _, version := range versions {
		for _, data := range d.view.DataOf(svc.Id, version) {
			if seen[data.Name] {
				continue
			}
			seen[data.Name] = true
			users := d.tasksThatMount(svc, tasks, data.Name)
			if node := d.locate(svc, slot, users, data); node != "" {
				d.add(svc, slot, data, node, mayHaveStartedOn(node, slot, tasks, users))
			}
		}
	}
}

// tasksThatMount returns the placed tasks that mount a volume or folder, newest first.
func (d *deriver) tasksThatMount(svc *api.Service, tasks []*api.Task, name string) (users []*api.Task) {
	hasName := func(data spec.Data) bool { return data.Name == name }
	for _, t := range slices.Backward(tasks) {
		if isPlaced(t) && slices.ContainsFunc(d.view.DataOf(svc.Id, t.Version), hasName) {
			users = append(users, t)
		}
	}
	return users
}

// locate returns the id of the node that has a slot's data, or "". users are its tasks with that data, newest first.
func (d *deriver) locate(svc *api.Service, slot *api.Slot, users []*api.Task, data spec.Data) string {
	if svc.Spec.Mode == api.ModeGlobal {
		if len(users) == 0 {
			return "" // if the slot's node has a copy, it will report it
		}
		return d.view.NodeNamed(state.SlotNode(slot)).GetId()
	}
	// A slot was bound to the node of its volumes, and waits for it even if it was removed.
	if slot.NodeId != "" && data.Kind != api.VolumeFolder {
		return slot.NodeId
	}
	// Slots were never bound to folders, and job slots were not bound between runs. So their tasks tell the node.
	node := slot.NodeId
	if i := slices.IndexFunc(users, hasStarted); i >= 0 {
		node = users[i].NodeId
	} else if len(users) > 0 {
		node = users[0].NodeId
	}
	if d.view.Node(node) == nil {
		return "" // an operator has removed the node, and the slot was free to go on without it
	}
	return node
}

// mayHaveStartedOn reports whether a task of a slot may have written to some data on a node. tasks are all of the
// slot's, and users those that mount the data.
func mayHaveStartedOn(node string, slot *api.Slot, tasks, users []*api.Task) bool {
	if slices.ContainsFunc(users, func(t *api.Task) bool { return t.NodeId == node && hasStarted(t) }) {
		return true
	}
	// The task that wrote may have been deleted, as all are when their stack is stopped or their slot is removed. A
	// slot that has never had a node doesn't get here, because locate finds none for it.
	if !slices.ContainsFunc(tasks, isPlaced) {
		return true
	}
	// Older tasks are also deleted when newer ones keep failing, which shows in Attempts, the count of all tasks that
	// the slot has ever had. If none of the placed tasks mounts the data, the mount counts as new, and so as unwritten.
	return len(users) > 0 && slot.Attempts > uint64(len(tasks))
}

// add lists a slot in the row of some data on a node, which it creates if necessary.
func (d *deriver) add(svc *api.Service, slot *api.Slot, data spec.Data, node string, exists bool) {
	names := state.SlotNames(d.view, &api.Slot{ServiceId: svc.Id, Key: slot.Key, NodeId: node})
	names.Node = d.nodeName(node) // which also knows removed nodes
	id := api.VolumeID(d.stack, data.NameFor(names))
	at := location{volume: id, node: node}
	if data.Kind == api.VolumeFolder && !data.Writes {
		d.readers = append(d.readers, reader{at, slot.Id})
		return
	}
	row := d.rowAt[at]
	if row == nil {
		if rowOn(d.view.Copies(id), node) != nil {
			return // it is recorded already
		}
		next, _ := d.view.NextCopy(id)
		d.lastNumber[id] = max(next, d.lastNumber[id]+1) // the view doesn't have the rows derived so far
		row = &api.Volume{
			Id:       id,
			Number:   d.lastNumber[id],
			Kind:     data.Kind,
			Runtime:  svc.Spec.Task.GetRuntime(),
			NodeId:   node,
			NodeName: cmp.Or(names.Node, node),
			PerNode:  true, // until a slot joins that isn't global
			OnRemove: data.OnRemove,
		}
		d.rowAt[at] = row
		d.rows = append(d.rows, row)
	}
	addSlot(row, slot.Id)
	if exists {
		row.Exists = true
	}
	if svc.Spec.Mode != api.ModeGlobal {
		row.PerNode = false
	}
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
