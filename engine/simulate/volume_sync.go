package simulate

import (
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

// volumeSync is what a fake agent has in memory about its volumes. The real counterpart is agent/volume.
type volumeSync struct {
	orders      *api.VolumeOrders    // the newest ones; nil: none since the agent started
	needsOrders bool                 // the node's rows have changed since
	transfers   map[string]*transfer // by key of the row

	isReportDue   bool                // the orders, the disk, the mounts or a transfer have changed
	delaysReports bool                // see World.DelayReports
	unsent        []*api.VolumeReport // oldest first
	lastDelivered *api.VolumeReport
}

// syncVolumes takes new orders, carries them out and reports the result.
func (a *agent) syncVolumes(w *World) (worked bool, err error) {
	needsFirstOrders := a.volumes.isReportDue && a.volumes.orders == nil // a report names the orders that it answers
	if a.volumes.needsOrders || needsFirstOrders {
		a.takeOrders(w)
	}
	hasChanged := a.volumes.isReportDue
	if hasChanged {
		a.purge(w) // first, or a new transfer would find the remains of a failed one in its way
	}
	if hasChanged || len(a.volumes.transfers) > 0 {
		a.advanceTransfers(w)
	}
	if a.volumes.isReportDue { // also if a transfer has just ended
		a.volumes.unsent = append(a.volumes.unsent, a.report(w))
		a.volumes.isReportDue = false
	}
	return a.deliverReports(w)
}

// deliverReports hands the pending reports to the leader, unless they are delayed.
func (a *agent) deliverReports(w *World) (worked bool, err error) {
	for len(a.volumes.unsent) > 0 && !a.volumes.delaysReports {
		a.volumes.lastDelivered, a.volumes.unsent = a.volumes.unsent[0], a.volumes.unsent[1:]
		if w.Witness != nil {
			w.Witness.Reported(a.host, a.volumes.lastDelivered)
		}
		changed, err := w.observe(a.nodeID, a.volumes.lastDelivered)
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
	v := w.State.View()
	a.volumes.needsOrders = false
	if !v.Cluster().GetVolumesRecorded() || !a.knowsVolumes(v) {
		a.volumes.isReportDue = false // an agent that gets no orders reports nothing
		return
	}
	a.volumes.orders = &api.VolumeOrders{Index: v.Index(), Volumes: v.VolumesAt(a.nodeID)}
	a.volumes.isReportDue = true
	d := a.seededDisk(w)
	d.replaced = d.replaced.After(a.rows()) // the node remembers which of its copies the orders show as replaced
}

// knowsVolumes reports whether the agent is new enough to get orders.
func (a *agent) knowsVolumes(v state.View) bool {
	set := v.Node(a.nodeID).GetFacts().GetCommandSet()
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

// report returns what the node holds.
func (a *agent) report(w *World) *api.VolumeReport {
	d := w.disk(a.host)
	r := &api.VolumeReport{Index: a.volumes.orders.Index, Runtimes: []string{api.RuntimeDocker, api.RuntimeProcess}}
	// An agent recognizes managed volumes by their names. It only finds the other kinds through their rows.
	for _, c := range d.sorted() {
		if c.isManaged() {
			r.Held = append(r.Held, c.asReported(c.ID, api.VolumeManaged, c.runtime))
		}
	}
	for _, row := range a.volumes.orders.Volumes {
		if held := a.findThroughRow(w, row); held != nil {
			r.Held = append(r.Held, held)
		}
	}
	// A cluster that was restored from an old backup learns from this that a copy is outdated.
	for _, h := range r.Held {
		if at := d.replaced.At(a.rows(), h.Id, h.Generation); !at.IsZero() {
			h.ReplacedAt = timestamppb.New(at)
		}
	}
	for _, key := range sortedKeys(a.volumes.transfers) {
		if t := a.volumes.transfers[key]; t.hasEnded {
			r.Work = append(r.Work, proto.CloneOf(t.result))
		}
	}
	return r
}

// findThroughRow describes a row's folder, external volume or Docker volume from before the cluster, or returns nil.
func (a *agent) findThroughRow(w *World, row *api.Volume) *api.HostVolume {
	if !volumeorders.IsManaged(row) {
		const noGeneration = 0
		if c := w.disk(a.host).copies[locateRow(row, noGeneration)]; c != nil {
			return c.asReported(row.Id, row.Kind, row.Runtime)
		}
	}
	former := a.formerCopy(w, row.Id, row.Generation)
	if former == nil {
		return nil
	}
	held := former.asReported(row.Id, row.Kind, row.Runtime)
	held.Generation = row.Generation // its name has none
	held.Unowned = true              // it has no labels
	return held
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
