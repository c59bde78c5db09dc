package simulate

import (
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/engine/state"
)

// admit returns the copies that a task starts with, and creates new ones; or why the task must wait. A task that is
// held gets none.
func (a *agent) admit(w *World, v state.View, t *api.Task, task *api.TaskSpec) (all []Use, refusal string) {
	if all = uses(v, t, task); len(all) == 0 {
		return nil, ""
	}
	if a.keeper.orders == nil {
		a.takeOrders(w)
	}
	claims, err := a.guard(w, v, t, task, all).Admit()
	if err != nil {
		return nil, err.Error()
	}
	for _, u := range all { // Docker's runtime also refuses an unowned volume that has no row yet
		c := a.copyFor(w, u, task.Runtime, t.Generations[u.ID])
		if claim := claims[u.name]; c != nil && c.Unowned && c.ID == u.ID && !claim.Adopted && !claim.Incoming {
			return nil, volumeorders.Unowned(u.ID, c.Name).Error()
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

// guard returns the real agents' guard for a task, which looks at the simulated disk.
func (a *agent) guard(w *World, v state.View, t *api.Task, task *api.TaskSpec, all []Use) volumeorders.Guard {
	d := w.disk(a.host)
	g := volumeorders.Guard{
		Rows: a.rows(), Stack: v.Service(t.ServiceId).GetStack(), Spec: state.NamesOf(v, t).FillSpec(task),
		Generations: t.Generations, Starting: !t.Hold,
		ReplacedAt: func(id string, generation uint64) time.Time { return d.replaced.At(a.rows(), id, generation) },
		List: func() (found []volumeorders.Volume, _ error) {
			for _, c := range d.sorted() {
				if c.runtime == task.Runtime {
					found = append(found, volumeorders.Volume{
						ID: c.ID, Generation: c.Generation, Unowned: c.Unowned, Place: c.Name, Folder: c.Name,
					})
				}
			}
			return found, nil
		},
		Folder: func(row *api.Volume) (*volumeorders.Volume, error) {
			return &volumeorders.Volume{Place: row.Name(), Folder: row.Name()}, nil
		},
		Examine: func(row *api.Volume, found *volumeorders.Volume) (*api.HostVolume, error) {
			if found == nil {
				return nil, nil
			}
			at := location{locate(row.Kind, task.Runtime, row.Id, 0).runtime, found.Place}
			return d.copies[at].held(row.Id, row.Kind, row.Runtime), nil
		},
	}
	for _, u := range all {
		if u.Kind != api.VolumeFolder {
			g.Volumes = append(g.Volumes, &api.VolumeSpec{Name: u.name, External: u.Kind == api.VolumeExternal})
		}
	}
	return g
}

// isGone reports whether the data of a row isn't in a copy, which is nil if it is absent.
func isGone(row *api.Volume, c *Copy) bool {
	return volumeorders.IsGone(row, c.held(row.Id, row.Kind, row.Runtime))
}
