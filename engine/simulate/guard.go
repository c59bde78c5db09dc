package simulate

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/engine/state"
)

// admit returns the copies that a task starts with, and creates new ones; or why the task must wait. A task that is
// held gets none. It follows agent/volume/guard.go, which an engine can't import, with shorter wording.
func (a *agent) admit(w *World, v state.View, t *api.Task, task *api.TaskSpec) (all []Use, refusal string) {
	if all = uses(v, t, task); len(all) == 0 {
		return nil, ""
	}
	if a.keeper.orders == nil {
		a.takeOrders(w)
	}
	for i, u := range all {
		generation := t.Generations[u.ID]
		all[i].Copy = a.copyFor(w, u, task.Runtime, generation)
		if why := a.refuse(w, all[i], generation, t.Hold); why != "" {
			return nil, fmt.Sprintf("volume %s %s", u.ID, why)
		}
	}
	if t.Hold {
		return nil, ""
	}
	for i, u := range all {
		generation := t.Generations[u.ID]
		if all[i].Copy = a.copyFor(w, u, task.Runtime, generation); all[i].Copy == nil {
			all[i].Copy = w.createFor(a.host, &api.Volume{Id: u.ID, Kind: u.Kind, Runtime: task.Runtime}, generation)
		}
	}
	return all, ""
}

// copyFor returns the copy on the node that a mount means, or nil.
func (a *agent) copyFor(w *World, u Use, runtime string, generation uint64) *Copy {
	if c := a.former(w, u.ID, generation); c != nil {
		return c
	}
	return w.disk(a.host).copies[locate(u.Kind, runtime, u.ID, generation)]
}

// former returns the volume from before the cluster that is a generation on the node, or nil.
func (a *agent) former(w *World, id string, generation uint64) *Copy {
	named := func(name string) *Copy { return w.disk(a.host).copies[location{api.RuntimeDocker, name}] }
	return named(a.rows().Former(id, generation, func(name string) bool { return named(name) != nil }))
}

func (a *agent) rows() volumeorders.Rows {
	return volumeorders.Rows{Node: a.node, All: a.keeper.orders.GetVolumes()}
}

// refuse returns why a task can't have a mount, whose Copy is nil if it is absent; or "".
func (a *agent) refuse(w *World, u Use, generation uint64, held bool) string {
	rows := a.rows()
	row, managed := rows.Current(u.ID), u.Kind == api.VolumeManaged
	if row != nil && row.Kind != u.Kind && !row.Exists {
		row = nil
	}
	switch is := row != nil && (!managed || row.Generation == generation); {
	case rows.Incoming(u.ID, generation) != nil && held:
	case rows.Incoming(u.ID, generation) != nil:
		return "is still being copied to this node"
	case row != nil && row.Kind != u.Kind:
		return "is recorded as " + row.Kind
	case managed && !is && rows.Trashed(u.ID, generation) != nil:
		return "is in the trash on this node"
	case managed && !is && (row != nil || generation > 0):
		return fmt.Sprintf("isn't at generation %d on this node", generation)
	case managed && u.Copy != nil && (u.Copy.Unowned || u.Copy.ID == "") && !row.GetAdopted():
		return "has no cluster's labels"
	case !is:
	case row.Outdated || !w.disk(a.host).replaced.At(rows, u.ID, generation).IsZero():
		return "was replaced by another copy"
	case isGone(row, u.Copy):
		return fmt.Sprintf("is gone: put it back, or run `orch volume abandon %s --node %s`", u.ID, a.host)
	}
	return ""
}

// isGone reports whether the data of a row isn't in a copy, which is nil if it is absent.
func isGone(row *api.Volume, c *Copy) bool {
	if c == nil {
		return volumeorders.IsGone(row, nil)
	}
	return volumeorders.IsGone(row, c.held(row.Id, row.Kind, row.Runtime))
}
