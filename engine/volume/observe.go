package volume

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Observe returns the changes that a node's report makes to the rows, or nil if it says nothing new. A report lists all
// copies that the node holds. Those with a row update it (report.go), and the others get one (discover.go).
func Observe(v state.View, node string, report *api.VolumeReport, now time.Time) *api.ChangeVolumes {
	n := v.Node(node)
	if n == nil || !v.Cluster().GetVolumesRecorded() {
		return nil
	}
	held := map[Identity]*api.HostVolume{}
	for _, reported := range report.GetHeld() {
		held[IdentityOfHeld(reported)] = reported
	}
	e := newEdit(v, now)
	known := map[Identity]bool{}
	strays := 0 // rows without slots; they are limited, so that no host can fill the state with its reports
	for _, row := range v.VolumesAt(node) {
		if row.Busy() && row.Operation.Target == node {
			recordWork(e.modify(row), report.GetWork())
		}
		if row.NodeId != node {
			continue // an operation is only bringing it here
		}
		known[IdentityOf(row)] = true
		if len(row.Slots) == 0 {
			strays++
		}
		e.observe(row, held[IdentityOf(row)], report)
	}

	var unknown []*api.HostVolume
	for _, reported := range report.GetHeld() {
		if !known[IdentityOfHeld(reported)] {
			known[IdentityOfHeld(reported)] = true // in case the report has it twice
			unknown = append(unknown, reported)
		}
	}
	// The order matters: each step must see which live copies the earlier ones have given the node.
	e.discover(n, unknown, maxStrays-strays)
	e.followNamesakes(n) // a host that has joined again also gets the rows that no report lists, such as folders

	// A new node gets no new copies until it has reported what it brings.
	for _, runtime := range n.VolumesUnreported {
		if slices.Contains(report.GetRuntimes(), runtime) {
			e.reports = append(e.reports, &api.FirstReport{NodeId: node, Runtime: runtime})
		}
	}
	return e.change()
}

// Identity tells apart the copies that a node holds.
type Identity struct {
	id, kind, runtime string
	generation        uint64
}

// IdentityOf returns the identity of a row's copy.
func IdentityOf(row *api.Volume) Identity {
	return identity(row.Id, row.Kind, row.Runtime, row.Generation)
}

// IdentityOfHeld returns the identity of a copy that a node reports.
func IdentityOfHeld(reported *api.HostVolume) Identity {
	return identity(reported.Id, reported.Kind, reported.Runtime, reported.Generation)
}

func identity(id, kind, runtime string, generation uint64) Identity {
	kind = cmp.Or(kind, api.VolumeManaged)
	if kind != api.VolumeManaged { // its name depends neither on a runtime nor on a generation
		return Identity{id: id, kind: kind}
	}
	return Identity{id, kind, runtime, generation}
}

// observe applies what a report says about a row. reported is its entry in the report, or nil.
func (e *edit) observe(old *api.Volume, reported *api.HostVolume, report *api.VolumeReport) {
	// A report only proves that a copy is gone if the node had the current row when it looked. The report's Index is
	// the log position of the rows that the node had, and Epoch is the position of the row's last change. An index
	// beyond the end of the log is from before a restore of the cluster.
	knewRow := old.Epoch <= report.GetIndex() && report.GetIndex() <= e.view.Index()
	if !knewRow {
		// Such a report can still show that a new volume has been created. The row knows of no data yet, so the report
		// can't make it Missing.
		if reported != nil && !reported.Unowned && !old.Exists {
			updateFromReport(e.modify(old), reported)
		}
		return
	}
	if reported == nil && !slices.Contains(report.GetRuntimes(), old.Runtime) {
		return // the runtime didn't answer, so the copy may well be there
	}
	if old.InTrash() {
		e.observeTrashed(old, reported)
	} else {
		e.observeLive(old, reported)
	}
}

// observeLive updates a row outside the trash. reported is nil if the node doesn't have the copy.
func (e *edit) observeLive(old *api.Volume, reported *api.HostVolume) {
	row := e.modify(old)
	updateFromReport(row, reported)
	// The node has just looked at the copy. If it was empty, only a task that still runs can have changed that.
	// Clusters with older engines don't maintain Written.
	if reported != nil && !row.Missing && e.view.Cluster().GetVersion() >= state.KnowsWriters {
		row.Written = row.Empty && e.view.HasStartedWriter(row)
	}
	if e.protectsNothing(row, reported) {
		e.delete(old)
	}
}

// observeTrashed updates a row in the trash. reported is nil if the node doesn't have the copy.
func (e *edit) observeTrashed(old *api.Volume, reported *api.HostVolume) {
	if old.Busy() {
		return // its operation has to end first
	}
	if old.Trash.Purge {
		if !isLeftToPurge(old, reported) {
			e.delete(old)
		}
		return
	}
	if state.IsIncomplete(old) {
		return // the run of this snapshot is still creating it
	}
	if !old.Exists && reported == nil {
		e.delete(old) // there is nothing to undelete
		return
	}
	// A folder or an external volume has one location for all of its rows. So the report may be about newer data, such
	// as the folder that a task has begun after this one was abandoned.
	if old.Kind != api.VolumeManaged {
		return
	}
	row := e.modify(old)
	updateFromReport(row, reported)
	if row.Trash.Unseen && reported != nil && !row.Missing { // it was given up while out of reach, and is back
		e.restartExpiry(row)
	}
}

// isLeftToPurge reports whether a node still has data that it has to delete for a row. Agents never delete folders,
// external volumes, former volumes, or volumes that aren't the cluster's.
func isLeftToPurge(row *api.Volume, reported *api.HostVolume) bool {
	return reported != nil && isNamedByOrch(row) && !needsAdoption(row, reported)
}

// restartExpiry restarts the time in the trash of a copy that was out of reach.
func (e *edit) restartExpiry(row *api.Volume) {
	row.Trash.Unseen = false
	if row.Trash.Until != nil {
		row.Trash.Until = timestamppb.New(e.now.Add(state.TrashFor))
	}
}

// protectsNothing reports whether a live row can be deleted: nothing is going to use it, and it stands for no data.
func (e *edit) protectsNothing(row *api.Volume, reported *api.HostVolume) bool {
	if row.Kind == api.VolumeManaged && reported != nil {
		return false // the next report would bring it back
	}
	if row.Busy() || len(e.view.VolumeUsers(row)) > 0 {
		return false
	}
	switch e.view.DeclarationOf(row) {
	case state.Undeclared: // no service mounts it now
		// Mounters also has the versions that still run, or that a rollback may bring back.
		if row.Missing && len(e.view.Mounters(row)) > 0 {
			return false // a rollback must not start without the data
		}
		if row.PerNode && row.Kind != api.VolumeManaged {
			return true // a global service returns to every node anyway
		}
		if state.IsUnfilled(row) && e.view.Stack(row.Stack()) == nil {
			return false // its restore has failed, and the stack that is yet to be deployed must not start empty
		}
		// Exists and Empty don't change when a copy goes missing, so the row of lost files stays.
		return !row.Exists || (row.Empty && !row.Written)
	case state.Pinned: // a service mounts it, and its tasks follow the rows
		// The row has data, is reserved for a slot, or keeps tasks from starting empty after a failed restore.
		if row.Exists || len(row.Slots) > 0 || state.IsUnfilled(row) {
			return false
		}
		// The row may have offered a former volume (`formerly`) that is gone. It stays while the node's facts still
		// list that volume, or placement would create the row again and again.
		isListed := func(name string) bool { return spec.ListsVolume(e.view.Node(row.NodeId), name) }
		return !slices.ContainsFunc(row.Formerly, isListed)
	default: // the volume isn't pinned, or belonged to a single task, so no task would follow the row
		return true
	}
}

// recordWork stores the result of the current step of a row's operation.
func recordWork(row *api.Volume, work []*api.VolumeWork) {
	op := row.Operation
	if op.Work != nil {
		return // reports are repeated, and this result is stored already
	}
	for _, w := range work {
		if w.Key == row.Key() && w.Operation == op.Id && w.Seq == op.Seq {
			op.Work = w
		}
	}
}
