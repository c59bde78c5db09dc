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

// A node's report lists all copies that it holds. Observe compares each of the node's rows with its entry in the
// report, called h, and hands the entries without a row to discover.go. Reports set these fields of a row:
//
//   - Exists: the node has had the copy. This stays set if the copy disappears.
//   - Missing: the copy existed, and is gone or was replaced by an empty directory.
//   - Mark: identifies the directory, as by its inode. A directory that is created again has another mark.
//   - Empty: it had no files when the node looked. Written: a task may have added some since.
//   - Unowned: a volume has the right name, but no cluster's labels, so an operator has to adopt it.
//
// For example, someone deletes a database's Docker volume, and creates it again. The node reports an empty copy with a
// new mark. The row becomes Missing and keeps the old mark, so the database waits instead of starting empty.

// Observe returns the changes that a node's report makes to the rows, or nil if it says nothing new.
func Observe(v state.View, node string, report *api.VolumeReport, now time.Time) *api.ChangeVolumes {
	n := v.Node(node)
	if n == nil || !v.Cluster().GetVolumesRecorded() {
		return nil
	}
	held := map[Identity]*api.HostVolume{}
	for _, h := range report.GetHeld() {
		held[IdentityOfHeld(h)] = h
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
	for _, h := range report.GetHeld() {
		if !known[IdentityOfHeld(h)] {
			known[IdentityOfHeld(h)] = true // in case the report has it twice
			unknown = append(unknown, h)
		}
	}
	// The order matters: each step must see which live copies the earlier ones have given the node.
	e.discover(n, unknown, maxStrays-strays)
	e.followName(n) // a host that has joined again also gets the rows that no report lists, such as folders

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
func IdentityOfHeld(h *api.HostVolume) Identity {
	return identity(h.Id, h.Kind, h.Runtime, h.Generation)
}

func identity(id, kind, runtime string, generation uint64) Identity {
	kind = cmp.Or(kind, api.VolumeManaged)
	if kind != api.VolumeManaged { // its name depends neither on a runtime nor on a generation
		return Identity{id: id, kind: kind}
	}
	return Identity{id, kind, runtime, generation}
}

// observe applies what a report says about a row. h is its entry in the report, or nil.
func (e *edit) observe(old *api.Volume, h *api.HostVolume, report *api.VolumeReport) {
	// A report only proves that a copy is gone if the node had the current row when it looked. The report's Index is
	// the log position of the rows that the node had, and Epoch is that of the row's last change. An index beyond the
	// end of the log is from before a restore of the cluster.
	knewRow := old.Epoch <= report.GetIndex() && report.GetIndex() <= e.view.Index()
	if !knewRow {
		// Such a report can still show that a new volume has been created. The row knows of no data yet, so the report
		// can't make it Missing.
		if h != nil && !h.Unowned && !old.Exists {
			updateFromReport(e.modify(old), h)
		}
		return
	}
	if h == nil && !slices.Contains(report.GetRuntimes(), old.Runtime) {
		return // the runtime didn't answer, so the copy may well be there
	}
	if old.InTrash() {
		e.observeTrashed(old, h)
	} else {
		e.observeLive(old, h)
	}
}

// observeLive updates a row outside the trash. h is nil if the node doesn't have the copy.
func (e *edit) observeLive(old *api.Volume, h *api.HostVolume) {
	row := e.modify(old)
	updateFromReport(row, h)
	// The node has just looked at the copy. If it was empty, only a task that still runs can have changed that.
	// Clusters with older engines don't maintain Written.
	if h != nil && !row.Missing && e.view.Cluster().GetVersion() >= state.KnowsWriters {
		row.Written = row.Empty && e.view.HasWriter(row)
	}
	if e.isNeedless(row, h) {
		e.delete(old)
	}
}

// observeTrashed updates a row in the trash. h is nil if the node doesn't have the copy.
func (e *edit) observeTrashed(old *api.Volume, h *api.HostVolume) {
	if old.Busy() {
		return // its operation has to end first
	}
	if old.Trash.Purge {
		if !isLeftToPurge(old, h) {
			e.delete(old)
		}
		return
	}
	if state.IsIncomplete(old) {
		return // the run of this snapshot is still creating it
	}
	if !old.Exists && h == nil {
		e.delete(old) // there is nothing to undelete
		return
	}
	// A folder or an external volume has one location for all of its rows. So the report may be about newer data, such
	// as the folder that a task has begun after this one was abandoned.
	if old.Kind != api.VolumeManaged {
		return
	}
	row := e.modify(old)
	updateFromReport(row, h)
	if row.Trash.Unseen && h != nil && !row.Missing { // it was given up while out of reach, and is back
		e.restartExpiry(row)
	}
}

// isLeftToPurge reports whether a node still has data that it has to delete for a row. Agents never delete folders,
// external volumes, former volumes, or volumes that aren't the cluster's.
func isLeftToPurge(row *api.Volume, h *api.HostVolume) bool {
	return h != nil && isDiscoverable(row) && !isForeign(row, h)
}

// isForeign reports whether the reported copy of a row has no cluster's labels, and nobody has adopted it.
func isForeign(row *api.Volume, h *api.HostVolume) bool { return h.Unowned && !row.Adopted }

// restartExpiry restarts the time in the trash of a copy that was out of reach.
func (e *edit) restartExpiry(row *api.Volume) {
	row.Trash.Unseen = false
	if row.Trash.Until != nil {
		row.Trash.Until = timestamppb.New(e.now.Add(state.TrashFor))
	}
}

// updateFromReport changes a row by what its node has, which may be nil. While its data is missing, the row keeps its
// mark, so that an empty replacement is never accepted.
func updateFromReport(row *api.Volume, h *api.HostVolume) {
	row.Missing = false
	row.Unowned = false
	switch {
	case h == nil && row.Exists:
		row.Missing = true
	case h == nil: // it has yet to be created, and any unowned volume that was in its place is gone
		row.Former = ""
		row.Mark = ""
	case isEmptyReplacement(row, h):
		row.Missing = true
	case isForeign(row, h):
		updateUnowned(row, h)
	default:
		updateOwned(row, h)
	}
}

// isEmptyReplacement reports whether a copy that had files was deleted and created again. A copy that a task has only
// emptied still has its mark.
func isEmptyReplacement(row *api.Volume, h *api.HostVolume) bool {
	hasOtherMark := row.Mark != "" && h.Mark != "" && h.Mark != row.Mark
	return hadFiles(row) && h.Empty && hasOtherMark
}

// updateUnowned notes that a row's node has a volume that an operator would have to adopt.
func updateUnowned(row *api.Volume, h *api.HostVolume) {
	row.Unowned = true
	if slices.Contains(row.Formerly, h.Place) { // Place is its name in Docker
		row.Former = h.Place
	}
	if hadFiles(row) {
		return // it keeps the mark of the cluster's own data
	}
	// The row gets a mark now, so that an empty replacement isn't taken for the data that an operator adopts.
	switch {
	case h.Empty:
		row.Mark = ""
	case row.PerNode:
		// unknownMark matches no directory, so it guards against an empty replacement just as well. With the real mark,
		// the row would follow its host to a node of another name. There it would lose its slots, because a global
		// service's slots are named after their node (see rebind).
		row.Mark = unknownMark
	default:
		row.Mark = h.Mark
	}
}

// updateOwned notes that a row's node has its copy.
func updateOwned(row *api.Volume, h *api.HostVolume) {
	row.Exists = true
	row.Empty = h.Empty
	row.OptionsHash = h.OptionsHash
	row.Formerly = nil // the agent no longer has to look for former volumes
	if h.Mark != "" {  // otherwise the agent can't read the directory
		row.Mark = h.Mark
	}
	// The node remembers a replacement that the cluster has forgotten, as it was restored from an older backup. A
	// replacement doesn't count if the copy has become the volume's data again since (ChosenAt), as by an undelete.
	replacedSinceChosen := h.ReplacedAt != nil && !h.ReplacedAt.AsTime().Before(row.ChosenAt.AsTime())
	if replacedSinceChosen && isLive(row) {
		row.Outdated = true
	}
}

// isNeedless reports whether a live row protects nothing: nothing is going to use it, and it stands for no data.
func (e *edit) isNeedless(row *api.Volume, h *api.HostVolume) bool {
	if row.Kind == api.VolumeManaged && h != nil {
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
	default: // the volume isn't pinned, or was that of a single task, so no task would follow the row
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
