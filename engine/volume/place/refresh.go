package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// RefreshRows updates the rows of a service whose tasks already have their nodes. Record only writes rows when a task
// is placed, which misses these cases:
//
//   - A release changes on_remove, or makes a mount count as data, without replacing the task.
//   - A task was placed just while the cluster began to record volumes.
//   - A twin, such as web.2+, has ended and has to leave its rows.
//
// It reads all slots of a service that has data.
func (l *Ledger) RefreshRows(svc *api.Service) {
	if !l.storesRows || svc.Removed {
		return
	}
	data := l.view.DataOf(svc.Id, svc.Version)
	if len(data) == 0 {
		return
	}
	seen := map[string]bool{} // names of data; slots that share a name have the same rows
	for slot, tasks := range l.view.SlotTasks(svc.Id) {
		// Each task is listed for the data of its own version, which may differ from the service's during a rollout.
		for _, t := range tasks {
			// A held task doesn't show where data is: the successor of a move is on the target before its rows are.
			if state.Wanted(t) && !t.Hold && l.view.Node(t.NodeId) != nil {
				for _, d := range l.view.TaskData(t) {
					l.listPlacedTask(svc, t, d)
				}
			}
		}
		// The declaration comes from the service's version, and also applies to rows that no task uses now.
		key := state.SlotNode(slot) // a number or a node's name, without a twin's "+"
		for _, d := range data {
			d.Name = d.NameInSlot(key)
			if seen[d.Name] {
				continue
			}
			seen[d.Name] = true
			for _, row := range l.Rows(svc.Stack, d) {
				l.updateDeclaration(row, d, svc)
				l.dropEndedTwins(row)
			}
		}
	}
}

// listPlacedTask lists the slot of a placed task in the row of one of its volumes on its node, and creates that row if
// necessary. It does nothing if the rows say that the slot's data is elsewhere or was given up, because the control
// loop then replaces the task.
func (l *Ledger) listPlacedTask(svc *api.Service, t *api.Task, d spec.Data) {
	id := api.VolumeID(svc.Stack, d.Name)
	row := l.copyOn(id, t.NodeId) // may be nil
	if listsSlot(row, t.SlotId) {
		return // the usual case
	}
	if row.GetGeneration() != t.Generations[id] { // a missing row and a missing entry both count as generation 0
		return // the task's data has been replaced
	}
	if row.Busy() {
		return // an operation has already chosen its slots
	}
	live := l.liveCopies(id)
	isOwn := func(other *api.Volume) bool { return listsSlot(other, t.SlotId) }
	// A global service's task can't follow its data to another node, so it needs a row on its own in any case.
	if svc.Spec.Mode != api.ModeGlobal && slices.ContainsFunc(live, isOwn) {
		return // the slot's data is on another node
	}
	if row == nil {
		if rowOn(l.copiesOf(id).trash, t.NodeId) != nil {
			return // the task's copy was given up
		}
		// The data of a folder is where its writer runs, so a task that only reads it is no sign of another copy. It
		// only creates the folder's first row, and not even that if it merely mounts a path inside or around the
		// writer's folder (Indirect).
		onlyReadsFolder := d.Kind == api.VolumeFolder && !d.Writes
		if onlyReadsFolder && (len(live) > 0 || d.Indirect) {
			return
		}
		row = l.createRow(id, d, svc, t.NodeId, t.Generations[id])
		row.Exists = hasStarted(t)
	}
	addSlot(l.edit(row), t.SlotId)
}

// updateDeclaration updates the fields of a row that follow from the playbook: PerNode and OnRemove.
func (l *Ledger) updateDeclaration(row *api.Volume, d spec.Data, svc *api.Service) {
	// A row is per node if all of its slots belong to global services. A row without slots keeps its value.
	perNode := row.PerNode
	if len(row.Slots) > 0 {
		perNode = !listsNumberedSlot(row)
	}
	// The services that share the row may be of different releases. The stack's newest one counts.
	onRemove := row.OnRemove
	if svc.Release == l.view.Stack(svc.Stack).GetRelease() {
		onRemove = d.OnRemove
	}
	if perNode != row.PerNode || onRemove != row.OnRemove {
		row = l.edit(row)
		row.PerNode, row.OnRemove = perNode, onRemove
	}
}
