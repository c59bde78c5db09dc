package simulate

import "orch/engine/api"

// seededDisk returns the agent's disk. In a world that is the copy of a cluster, the first call makes up its content:
// it gets what the origin's rows say is there, and the running tasks have that mounted.
func (a *agent) seededDisk(w *World) *disk {
	if w.origin != nil && !a.isDiskSeeded {
		a.isDiskSeeded = true
		a.seedCopies(w)
		a.seedMounts(w)
	}
	return w.disk(a.host)
}

func (a *agent) seedCopies(w *World) {
	d := w.disk(a.host)
	for _, row := range w.origin.VolumesAt(a.nodeID) {
		if row.NodeId != a.nodeID {
			continue // this node is only the target of its operation
		}
		isOnDisk := !row.Missing && (row.Exists || row.Unowned) // an unowned one was found there, not created
		if !isOnDisk || d.copies[locateRow(row, row.Generation)] != nil {
			continue
		}
		c := w.createFor(a.host, row, row.Generation)
		c.mark = row.Mark
		c.Unowned = row.Unowned || row.Adopted // adopting a volume gives it no labels
		if !row.Empty {
			w.write(c, "earlier tasks")
		}
	}
}

// seedMounts mounts the copies for the origin's running tasks that the agent tracks. In the world of a plan, that
// leaves out the tasks that merely serve.
func (a *agent) seedMounts(w *World) {
	for id, st := range a.actual {
		t := w.origin.Task(id)
		if t == nil || st.State != api.TaskState_TASK_STATE_RUNNING {
			continue
		}
		task := w.origin.Version(t.ServiceId, t.Version).GetTask()
		for _, u := range declaredMounts(*w.origin, t, task) {
			u.Copy = a.copyFor(w, u, task.Runtime, t.Generations[u.ID])
			if u.Copy != nil {
				putInMap(&a.mounts, id, append(a.mounts[id], u))
			}
		}
	}
}
