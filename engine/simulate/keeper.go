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

// The leader sends each node its orders, which are the rows of volumes that concern it. The node deletes and copies
// what they ask for, and answers with a report of all that is on its disk. The leader turns the report into changes of
// rows (volume.Observe), which may lead to new orders.

// keeper is the part of a fake agent that looks after volumes, as agent/volume does.
type keeper struct {
	orders      *api.VolumeOrders // the newest ones; nil: none since the agent started
	needsOrders bool              // the node's rows have changed since
	isReportDue bool              // the orders, the disk, the mounts or a job have changed since the last report
	jobs        map[string]*job   // by key of the row
	mounted     map[string][]Use  // by id of a task that runs
	seeded      bool              // seedDisk has run

	delays    bool                // see DelayReports: reports stay in `pending`
	pending   []*api.VolumeReport // oldest first
	delivered *api.VolumeReport   // the newest one that the leader got
}

// syncVolumes takes new orders, carries them out and reports. It must run before the agent looks at its tasks.
//
// New orders and the end of a job each make a report due, so every step tests the flag again. The report comes last, in
// order to show what the other steps have done.
func (a *agent) syncVolumes(w *World) (worked bool, err error) {
	k := &a.keeper
	needsFirstOrders := k.isReportDue && k.orders == nil // a report names the orders that it answers
	if k.needsOrders || needsFirstOrders {
		a.takeOrders(w)
	}
	if k.isReportDue {
		a.purge(w)
	}
	if k.isReportDue || len(k.jobs) > 0 {
		a.doJobs(w)
	}
	if k.isReportDue {
		k.pending = append(k.pending, a.report(w))
		k.isReportDue = false
	}
	return a.deliverReports(w)
}

// deliverReports hands the pending reports to the leader, unless they are delayed.
func (a *agent) deliverReports(w *World) (worked bool, err error) {
	k := &a.keeper
	for len(k.pending) > 0 && !k.delays {
		k.delivered, k.pending = k.pending[0], k.pending[1:]
		if w.Witness != nil {
			w.Witness.Reported(a.host, k.delivered)
		}
		changed, err := w.observe(a.node, k.delivered)
		worked = worked || changed
		if err != nil {
			return worked, err
		}
	}
	return worked, nil
}

// takeOrders gets the node's rows, and makes a report due. The leader sends none to an old agent, or until a cluster
// that was upgraded has created its rows of volumes (VolumesRecorded).
func (a *agent) takeOrders(w *World) {
	k, v := &a.keeper, w.State.View()
	k.needsOrders = false
	if !v.Cluster().GetVolumesRecorded() || !a.knowsVolumes(v) {
		k.isReportDue = false // an agent that gets no orders reports nothing
		return
	}
	k.orders = &api.VolumeOrders{Index: v.Index(), Volumes: v.VolumesAt(a.node)}
	k.isReportDue = true
	a.seedDisk(w) // in the copy of a cluster, the disk may not have been made up yet
	d := w.disk(a.host)
	d.replaced = d.replaced.After(a.rows()) // the node remembers which of its copies the orders show as replaced
}

// knowsVolumes reports whether the agent is new enough to get orders.
func (a *agent) knowsVolumes(v state.View) bool {
	set := v.Node(a.node).GetFacts().GetCommandSet()
	return set == 0 || set >= state.RecordsVolumes // 0: a test has left it out, and means the newest
}

// observe commits what a report changes.
func (w *World) observe(node string, r *api.VolumeReport) (changed bool, err error) {
	c := volume.Observe(w.State.View(), node, r, w.Now)
	if c == nil {
		return false, nil
	}
	return true, w.changeVolumes(c)
}

// purge deletes what the orders ask for, and what failed moves have written to folders and external volumes. A copy
// names the operation that has written it in filledBy, until that is committed.
func (a *agent) purge(w *World) {
	d := w.disk(a.host)
	for _, c := range d.sorted() {
		if c.filledBy != "" && a.isCommitted(c) {
			c.filledBy = "" // otherwise shouldDelete would take it for the remains of a failed move
		}
		if a.shouldDelete(c) {
			w.announceErasing(c)
			delete(d.copies, c.location())
		}
	}
}

// isCommitted reports whether a copy that an operation has filled has become the data of a row on this node.
func (a *agent) isCommitted(c *Copy) bool {
	describesCopy := func(row *api.Volume) bool {
		if row.NodeId != a.node || locateRow(row, row.Generation) != c.location() {
			return false
		}
		if !row.InTrash() {
			return true
		}
		// Folders and external volumes have one location for all generations, so a row in the trash may be about
		// earlier data. It only counts if this operation has moved it here.
		return !volumeorders.IsManaged(row) && row.Operation.GetId() == c.filledBy
	}
	return a.rows().First(describesCopy) != nil
}

func (a *agent) shouldDelete(c *Copy) bool {
	if c.isManaged() {
		return a.rows().MayPurge(c.runtime, c.ID, c.Generation, c.Unowned) && !a.inUse(c)
	}
	// A folder or an external volume is only deleted if an operation has filled it and ended without a commit.
	if c.filledBy == "" {
		return false
	}
	isFilling := func(row *api.Volume) bool { return row.Busy() && row.Operation.Id == c.filledBy }
	return a.rows().First(isFilling) == nil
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

// announceErasing tells the Witness that a copy is about to lose its content.
func (w *World) announceErasing(c *Copy) {
	if w.Witness != nil {
		w.Witness.Erasing(c)
	}
}

// report returns what the node holds.
func (a *agent) report(w *World) *api.VolumeReport {
	k, d := &a.keeper, w.disk(a.host)
	r := &api.VolumeReport{Index: k.orders.Index, Runtimes: []string{api.RuntimeDocker, api.RuntimeProcess}}
	// An agent recognizes managed volumes by their names. It only finds the other kinds through their rows.
	for _, c := range d.sorted() {
		if c.isManaged() {
			r.Held = append(r.Held, c.asReported(c.ID, api.VolumeManaged, c.runtime))
		}
	}
	for _, row := range k.orders.Volumes {
		// Folders and external volumes have no generations, hence the 0.
		if c := d.copies[locateRow(row, 0)]; c != nil && !volumeorders.IsManaged(row) {
			r.Held = append(r.Held, c.asReported(row.Id, row.Kind, row.Runtime))
		} else if c := a.former(w, row.Id, row.Generation); c != nil {
			// A Docker volume from before the cluster has no labels, and its name has no generation.
			h := c.asReported(row.Id, row.Kind, row.Runtime)
			h.Generation, h.Unowned = row.Generation, true
			r.Held = append(r.Held, h)
		}
	}
	// A cluster that was restored from an old backup learns from this that a copy is outdated.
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

// asReported describes a copy as an agent reports it, or returns nil if c is nil.
func (c *Copy) asReported(id, kind, runtime string) *api.HostVolume {
	if c == nil {
		return nil
	}
	return &api.HostVolume{
		Id: id, Kind: kind, Runtime: runtime, Place: c.Name, Generation: c.Generation, Mark: c.mark,
		Empty: len(c.Writes) == 0, Unowned: c.Unowned, OnRemove: c.onRemove,
	}
}
