package simulate

import (
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/engine/state"
)

// admit checks a task's mounts as a real agent and its runtime do before a start. The error says why it must wait.
func (a *agent) admit(w *World, v state.View, t *api.Task, task *api.TaskSpec, mounts []Use) error {
	if len(mounts) == 0 {
		return nil
	}
	if a.volumes.orders == nil { // the node has had no row yet, but the guard needs its orders and its disk
		a.takeOrders(w)
	}
	claims, err := a.guard(w, v, t, task, mounts).Admit()
	if err != nil {
		return err
	}
	// The guard only notices an unowned volume that has a row. Docker's runtime refuses it in any case, as this does.
	for _, u := range mounts {
		c := a.copyFor(w, u, task.Runtime, t.Generations[u.ID])
		if c == nil || c.ID != u.ID {
			continue // it will be created; or it is a folder, or an external or former volume, which needs no labels
		}
		mayBeUnowned := claims[u.name].Adopted || claims[u.name].Incoming // Incoming: an operation will fill it
		if c.Unowned && !mayBeUnowned {
			return volumeorders.Unowned(u.ID, c.Name)
		}
	}
	return nil
}

// ensureCopy returns the copy that a mount means. If that is missing, it creates an empty one, as Docker does.
func (a *agent) ensureCopy(w *World, u Use, runtime string, generation uint64) *Copy {
	if c := a.copyFor(w, u, runtime, generation); c != nil {
		return c
	}
	return w.createFor(a.host, &api.Volume{Id: u.ID, Kind: u.Kind, Runtime: runtime}, generation)
}

// copyFor returns the copy on the node that a mount means, or nil.
func (a *agent) copyFor(w *World, u Use, runtime string, generation uint64) *Copy {
	if c := a.formerCopy(w, u.ID, generation); c != nil {
		return c
	}
	return w.disk(a.host).copies[locate(u.Kind, runtime, u.ID, generation)]
}

// formerCopy returns the Docker volume from before the cluster that holds a generation under its former name, or nil.
func (a *agent) formerCopy(w *World, id string, generation uint64) *Copy {
	copies := w.disk(a.host).copies
	exists := func(name string) bool { return copies[location{api.RuntimeDocker, name}] != nil }
	name := a.rows().Former(id, generation, exists) // "" if there is none, which matches no copy
	return copies[location{api.RuntimeDocker, name}]
}

// rows returns the rows in the agent's newest orders.
func (a *agent) rows() volumeorders.Rows {
	return volumeorders.Rows{Node: a.nodeID, All: a.volumes.orders.GetVolumes()}
}

// guard returns the real agents' guard for a task, which looks at the simulated disk.
func (a *agent) guard(w *World, v state.View, t *api.Task, task *api.TaskSpec, mounts []Use) volumeorders.Guard {
	d := w.disk(a.host)
	g := volumeorders.Guard{
		Rows: a.rows(), Stack: v.Service(t.ServiceId).GetStack(), Spec: state.NamesOf(v, t).FillSpec(task),
		Generations: t.Generations, Starting: !t.Hold, // a held task is only prepared
		ReplacedAt: func(id string, generation uint64) time.Time { return d.replaced.At(a.rows(), id, generation) },
		List:       func() ([]volumeorders.Volume, error) { return d.list(task.Runtime), nil },
		Folder: func(row *api.Volume) (*volumeorders.Volume, error) {
			return &volumeorders.Volume{Place: row.Name(), Folder: row.Name()}, nil
		},
		Examine: func(row *api.Volume, found *volumeorders.Volume) (*api.HostVolume, error) {
			if found == nil {
				return nil, nil
			}
			at := location{task.Runtime, found.Place}
			if row.Kind == api.VolumeFolder {
				at.runtime = ""
			}
			return d.copies[at].asReported(row.Id, row.Kind, row.Runtime), nil
		},
	}
	for _, u := range mounts {
		if u.Kind != api.VolumeFolder {
			g.Volumes = append(g.Volumes, &api.VolumeSpec{Name: u.name, External: u.Kind == api.VolumeExternal})
		}
	}
	return g
}

// list returns the volumes of a runtime.
func (d *disk) list(runtime string) (found []volumeorders.Volume) {
	for _, c := range d.sorted() {
		if c.runtime == runtime {
			found = append(found, volumeorders.Volume{
				ID: c.ID, Generation: c.Generation, Unowned: c.Unowned, Place: c.Name, Folder: c.Name,
			})
		}
	}
	return found
}

// isGone reports whether the data of a row isn't in a copy, which is nil if it is absent.
func isGone(row *api.Volume, c *Copy) bool {
	return volumeorders.IsGone(row, c.asReported(row.Id, row.Kind, row.Runtime))
}
