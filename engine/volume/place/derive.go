package place

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Unrecorded returns the rows that a stack's slots and tasks imply and that the view lacks: what a cluster knew about
// its data before it recorded volumes. Rows that exist already, also in the trash, are left out.
func Unrecorded(v state.View, stack string) []*api.Volume {
	d := &deriver{view: v, stack: stack, at: map[[2]string]*api.Volume{}, numbers: map[string]uint64{}}
	for _, svc := range v.ServicesOf(stack) {
		if len(svc.Spec.Task.GetMounts())+len(svc.StableSpec.GetTask().GetMounts()) == 0 {
			continue
		}
		for slot, tasks := range v.SlotTasks(svc.Id) {
			d.slot(svc, slot, tasks)
		}
	}
	for _, r := range d.readers {
		if row := d.at[r.place]; row != nil {
			addSlot(row, r.slot)
			row.PerNode = false
		}
	}
	return d.rows
}

type deriver struct {
	view    state.View
	stack   string
	rows    []*api.Volume
	at      map[[2]string]*api.Volume // by id and node
	numbers map[string]uint64         // the last ones, by id
	readers []reader
}

// reader is a slot that reads a folder. It only joins a row that a writer has on its node.
type reader struct {
	place [2]string
	slot  string
}

// slot adds the data of the versions that a slot should run, runs, or would be rolled back to.
func (d *deriver) slot(svc *api.Service, slot *api.Slot, tasks []*api.Task) {
	versions := []string{slot.Version}
	for _, t := range slices.Backward(tasks) {
		matters := t.NodeId != "" && (state.Live(t) || t.Version == svc.StableVersion)
		if matters && !slices.Contains(versions, t.Version) {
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
			if node, exists := d.locate(svc, slot, tasks, data); node != "" {
				d.add(svc, slot, data, node, exists)
			}
		}
	}
}

// locate returns the node of a slot's data, or "", and whether a task may have written to it.
func (d *deriver) locate(svc *api.Service, slot *api.Slot, tasks []*api.Task, data spec.Data) (string, bool) {
	var users []*api.Task // newest first
	placed := false
	for _, t := range slices.Backward(tasks) {
		placed = placed || t.NodeId != ""
		if t.NodeId != "" && slices.ContainsFunc(d.view.DataOf(svc.Id, t.Version), func(o spec.Data) bool {
			return o.Name == data.Name
		}) {
			users = append(users, t)
		}
	}
	node := slot.NodeId
	switch {
	case svc.Spec.Mode == api.ModeGlobal:
		node = d.view.NodeNamed(state.SlotNode(slot)).GetId()
	case len(users) > 0 && (node == "" || data.Kind == api.VolumeFolder):
		// Slots were never bound to folders, nor those of jobs between their runs.
		node = users[max(slices.IndexFunc(users, hasStarted), 0)].NodeId
	}
	if d.view.Node(node) == nil && (node != slot.NodeId || data.Kind == api.VolumeFolder) {
		return "", false // an operator has removed the node, and the slot was free to go on
	}
	started := slices.ContainsFunc(users, func(t *api.Task) bool { return t.NodeId == node && hasStarted(t) })
	// Tasks are deleted when their stack is stopped, their slot is removed, or newer ones keep failing.
	forgotten := !placed || len(users) > 0 && slot.Attempts > uint64(len(tasks))
	if svc.Spec.Mode == api.ModeGlobal && !started && len(users) == 0 {
		return "", false // its node reports what it has
	}
	return node, started || forgotten
}

func (d *deriver) add(svc *api.Service, slot *api.Slot, data spec.Data, node string, exists bool) {
	name := d.view.Node(node).GetName()
	for _, gone := range d.view.Cluster().GetRemoved() {
		if name == "" && gone.Id == node {
			name = gone.Name
		}
	}
	names := state.SlotNames(d.view, &api.Slot{ServiceId: svc.Id, Key: slot.Key, NodeId: node})
	names.Node = name
	id, global := api.VolumeID(d.stack, data.NameFor(names)), svc.Spec.Mode == api.ModeGlobal
	place := [2]string{id, node}
	if data.Kind == api.VolumeFolder && !data.Writes {
		d.readers = append(d.readers, reader{place, slot.Id})
		return
	}
	row := d.at[place]
	if row == nil {
		if rowOn(d.view.Copies(id), node) != nil {
			return
		}
		next, _ := d.view.NextCopy(id)
		d.numbers[id] = max(next, d.numbers[id]+1)
		name = cmp.Or(name, node)
		row = &api.Volume{
			Id: id, Number: d.numbers[id], Kind: data.Kind, Runtime: svc.Spec.Task.GetRuntime(), NodeId: node,
			NodeName: name, PerNode: true, OnRemove: data.OnRemove,
		}
		d.at[place], d.rows = row, append(d.rows, row)
	}
	addSlot(row, slot.Id)
	row.Exists, row.PerNode = row.Exists || exists, row.PerNode && global
}
