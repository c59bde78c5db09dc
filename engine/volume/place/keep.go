package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Keep brings the rows of a service up to date with what no placement records: a release may change on_remove, or give
// data to a task that keeps running, and a task may have been placed while the cluster began to record volumes. It
// reads all slots of a service that has data.
func (l *Ledger) Keep(svc *api.Service) {
	if !l.recorded || svc.Removed {
		return
	}
	data := l.view.DataOf(svc.Id, svc.Version)
	if len(data) == 0 {
		return
	}
	seen := map[string]bool{}
	for slot, tasks := range l.view.SlotTasks(svc.Id) {
		for _, t := range tasks {
			if state.Wanted(t) && !t.Hold && l.view.Node(t.NodeId) != nil {
				l.enter(svc, t)
			}
		}
		for _, d := range data {
			if d.Name = d.NameInSlot(state.SlotNode(slot)); seen[d.Name] {
				continue
			}
			seen[d.Name] = true
			for _, row := range l.Rows(svc.Stack, d) {
				l.describe(row, d, svc)
				l.dropTwins(row)
			}
		}
	}
}

// enter lists the slot of a placed task in the rows on its node, unless the rows say that its data is elsewhere or was
// given up: then the task is replaced.
func (l *Ledger) enter(svc *api.Service, t *api.Task) {
	global := svc.Spec.Mode == api.ModeGlobal
	for _, d := range l.view.TaskData(t) {
		id := api.VolumeID(svc.Stack, d.Name)
		row, reads := l.on(id, t.NodeId), d.Kind == api.VolumeFolder && !d.Writes
		if lists(row, t.SlotId) || row.GetGeneration() != t.Generations[id] || row.Busy() {
			continue
		}
		all := l.all(id)
		if !global && slices.ContainsFunc(all, func(row *api.Volume) bool { return lists(row, t.SlotId) }) {
			continue
		}
		if row == nil {
			if rowOn(l.copiesOf(id).trash, t.NodeId) != nil || reads && (len(all) > 0 || d.Indirect) {
				continue
			}
			row = l.create(id, d, svc, t.NodeId, 0)
			row.Exists = hasStarted(t)
		}
		addSlot(l.edit(row), t.SlotId)
	}
}

// describe updates what a row says about its declaration. Services that share it may be of different releases, so the
// stack's newest one counts.
func (l *Ledger) describe(row *api.Volume, d spec.Data, svc *api.Service) {
	perNode, onRemove := row.PerNode, row.OnRemove
	if len(row.Slots) > 0 { // slots of global services are named after their nodes
		perNode = !slices.ContainsFunc(row.Slots, func(slot string) bool {
			_, key := splitSlot(slot)
			return isNumber(key)
		})
	}
	if svc.Release == l.view.Stack(svc.Stack).GetRelease() {
		onRemove = d.OnRemove
	}
	if perNode != row.PerNode || onRemove != row.OnRemove {
		row = l.edit(row)
		row.PerNode, row.OnRemove = perNode, onRemove
	}
}
