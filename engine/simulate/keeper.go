package simulate

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/engine/state"
	"orch/engine/volume"
)

// keeper is the part of a fake agent that looks after volumes, as agent/volume does.
type keeper struct {
	orders   *api.VolumeOrders // the newest ones; nil: none since the agent started
	outdated bool              // the node's rows have changed since
	changed  bool              // the disk or the work has changed since the last report
	jobs     map[string]*job   // by key of the row
	mounted  map[string][]Use  // by id of a task that runs
	assumed  bool              // see assume

	delays    bool                // reports stay in `pending`
	pending   []*api.VolumeReport // oldest first
	delivered *api.VolumeReport   // the newest one that the leader got
}

// keep takes new orders, carries them out and reports. It must run before the agent looks at its tasks.
func (a *agent) keep(w *World) (worked bool, err error) {
	k := &a.keeper
	if k.outdated || k.changed && k.orders == nil {
		a.takeOrders(w)
	}
	if k.changed {
		a.purge(w)
	}
	if k.changed || len(k.jobs) > 0 {
		a.work(w)
	}
	if k.changed {
		k.changed, k.pending = false, append(k.pending, a.report(w))
	}
	for len(k.pending) > 0 && !k.delays {
		k.delivered, k.pending = k.pending[0], k.pending[1:]
		if w.Witness != nil {
			w.Witness.Reported(a.host, k.delivered)
		}
		did, err := w.observe(a.node, k.delivered)
		if worked = worked || did; err != nil {
			return worked, err
		}
	}
	return worked, nil
}

// takeOrders gets the node's rows, if the leader sends any.
func (a *agent) takeOrders(w *World) {
	k, v := &a.keeper, w.State.View()
	if k.outdated, k.changed = false, false; v.Cluster().GetVolumesRecorded() && a.knowsVolumes(v) {
		k.orders, k.changed = &api.VolumeOrders{Index: v.Index(), Volumes: v.VolumesAt(a.node)}, true
		a.assume(w)
		d := w.disk(a.host)
		d.replaced = d.replaced.After(a.rows())
	}
}

// knowsVolumes reports whether the agent is new enough to get orders.
func (a *agent) knowsVolumes(v state.View) bool {
	set := v.Node(a.node).GetFacts().GetCommandSet()
	return set == 0 || set >= state.RecordsVolumes // tests leave it out
}

// observe commits what a report changes.
func (w *World) observe(node string, r *api.VolumeReport) (changed bool, err error) {
	c := volume.Observe(w.State.View(), node, r, w.Now)
	if c == nil {
		return false, nil
	}
	return true, w.changeVolumes(c)
}

// assume puts on the disk what the rows say is there, and lets the tasks that run have it, in a world that is the copy
// of a cluster.
func (a *agent) assume(w *World) {
	if w.origin == nil || a.keeper.assumed {
		return
	}
	a.keeper.assumed = true
	d := w.disk(a.host)
	for _, row := range w.origin.VolumesAt(a.node) {
		if row.NodeId != a.node || row.Missing || !row.Exists && !row.Unowned ||
			d.copies[locateRow(row, row.Generation)] != nil {
			continue
		}
		c := w.createFor(a.host, row, row.Generation)
		if c.mark, c.Unowned = row.Mark, row.Unowned || row.Adopted; !row.Empty {
			w.write(c, "earlier tasks")
		}
	}
	for id, st := range a.local {
		t := w.origin.Task(id)
		if t == nil || st.State != api.TaskState_TASK_STATE_RUNNING {
			continue
		}
		task := w.origin.Version(t.ServiceId, t.Version).GetTask()
		for _, u := range uses(*w.origin, t, task) {
			if u.Copy = a.copyFor(w, u, task.Runtime, t.Generations[u.ID]); u.Copy != nil {
				set(&a.keeper.mounted, id, append(a.keeper.mounted[id], u))
			}
		}
	}
}

// purge deletes what the orders ask for, and what failed moves have written to folders and external volumes.
func (a *agent) purge(w *World) {
	d, rows := w.disk(a.host), a.rows()
	for _, c := range d.sorted() {
		at := location{c.runtime, c.Name}
		if c.filledBy != "" && rows.First(func(v *api.Volume) bool {
			isMoved := !volumeorders.IsManaged(v) && v.Operation.GetId() == c.filledBy
			return v.NodeId == a.node && (!v.InTrash() || isMoved) && locateRow(v, v.Generation) == at
		}) != nil {
			c.filledBy = ""
		}
		leftOver := c.ID == "" && c.filledBy != "" &&
			rows.First(func(v *api.Volume) bool { return v.Busy() && v.Operation.Id == c.filledBy }) == nil
		if leftOver || c.ID != "" && rows.MayPurge(c.runtime, c.ID, c.Generation, c.Unowned) && !a.inUse(c) {
			w.erasing(c)
			delete(d.copies, at)
			a.keeper.changed = true
		}
	}
}

// inUse reports whether a task has mounted a copy, which keeps its runtime from deleting it.
func (a *agent) inUse(c *Copy) bool {
	for _, all := range a.keeper.mounted {
		if slices.ContainsFunc(all, func(u Use) bool { return u.Copy == c }) {
			return true
		}
	}
	return false
}

func (w *World) erasing(c *Copy) {
	if w.Witness != nil {
		w.Witness.Erasing(c)
	}
}

// report returns what the node holds.
func (a *agent) report(w *World) *api.VolumeReport {
	k, d := &a.keeper, w.disk(a.host)
	r := &api.VolumeReport{Index: k.orders.Index, Runtimes: []string{api.RuntimeDocker, api.RuntimeProcess}}
	for _, c := range d.sorted() {
		if c.ID != "" {
			r.Held = append(r.Held, c.held(c.ID, api.VolumeManaged, c.runtime))
		}
	}
	for _, row := range k.orders.Volumes {
		if c := d.copies[locateRow(row, 0)]; c != nil && !volumeorders.IsManaged(row) {
			r.Held = append(r.Held, c.held(row.Id, row.Kind, row.Runtime))
		} else if c := a.former(w, row.Id, row.Generation); c != nil {
			h := c.held(row.Id, row.Kind, row.Runtime)
			h.Generation, h.Unowned = row.Generation, true
			r.Held = append(r.Held, h)
		}
	}
	for _, h := range r.Held {
		if at := d.replaced.At(a.rows(), h.Id, h.Generation); !at.IsZero() {
			h.ReplacedAt = timestamppb.New(at)
		}
	}
	for _, key := range sortedKeys(k.jobs) {
		if j := k.jobs[key]; j.ended {
			r.Work = append(r.Work, proto.CloneOf(j.work))
		}
	}
	return r
}

// held describes a copy, or returns nil if c is nil.
func (c *Copy) held(id, kind, runtime string) *api.HostVolume {
	if c == nil {
		return nil
	}
	return &api.HostVolume{
		Id: id, Kind: kind, Runtime: runtime, Place: c.Name, Generation: c.Generation, Mark: c.mark,
		Empty: len(c.Writes) == 0, Unowned: c.Unowned, OnRemove: c.onRemove,
	}
}

// RestartAgent lets the agent of a node forget its orders and its work on volumes. Its tasks run on.
func (w *World) RestartAgent(name string) {
	a := w.agents[w.node(name)]
	a.keeper.orders, a.keeper.jobs, a.worker = nil, nil, worker{}
	a.reconnect(w)
}

// Reboot ends the tasks of a node without warning, and restarts its agent.
func (w *World) Reboot(name string) {
	a := w.agents[w.node(name)]
	for id, st := range a.local {
		if st.State >= api.TaskState_TASK_STATE_STARTING && !state.Ended(st.State) {
			a.local[id] = w.to(st, api.TaskState_TASK_STATE_FAILED, "its host was restarted")
		}
	}
	a.keeper.mounted = nil
	w.RestartAgent(name)
}

// Cut disconnects a node before the leader notices; NodeDown is when it does. NodeUp ends either.
func (w *World) Cut(name string) { w.agents[w.node(name)].down = true }

// reconnect starts a new session: what was on its way is lost, and the agent gets its orders again.
func (a *agent) reconnect(w *World) {
	a.keeper.pending, a.keeper.delivered, a.keeper.outdated, w.roused[a.node] = nil, nil, true, true
}

// review has the leader evaluate the nodes' last reports again, as it does when a node is down or removed.
func (w *World) review() {
	for _, a := range w.agents {
		if a.keeper.delivered != nil && len(a.keeper.pending) == 0 {
			a.keeper.pending, w.roused[a.node] = append(a.keeper.pending, a.keeper.delivered), true
		}
	}
}

// DelayReports keeps a node's reports of volumes from the leader, or delivers them in their order.
func (w *World) DelayReports(name string, delay bool) {
	a := w.agents[w.node(name)]
	a.keeper.delays, w.roused[a.node] = delay, true
}

// RepeatReport gives the leader a node's last report of volumes again.
func (w *World) RepeatReport(name string) (err error) {
	if a := w.agents[w.node(name)]; !a.down && a.keeper.delivered != nil {
		_, err = w.observe(a.node, a.keeper.delivered)
	}
	return err
}

// set stores a value in a map that may be nil: most agents never need theirs.
func set[T any](m *map[string]T, key string, value T) {
	if *m == nil {
		*m = map[string]T{}
	}
	(*m)[key] = value
}
