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
	e, known, strays := newEdit(v, now), map[Identity]bool{}, 0
	for _, row := range v.VolumesAt(node) {
		if row.Busy() && row.Operation.Target == node {
			recordWork(e.row(row), report.GetWork())
		}
		if row.NodeId != node {
			continue
		}
		known[IdentityOf(row)] = true
		if len(row.Slots) == 0 {
			strays++
		}
		h := held[IdentityOf(row)]
		// An index beyond the log's is from before a restore.
		current := row.Epoch <= report.GetIndex() && report.GetIndex() <= v.Index()
		switch {
		case current && (h != nil || slices.Contains(report.GetRuntimes(), row.Runtime)):
			e.observe(row, h)
		case h != nil && !h.Unowned && !row.Exists:
			see(e.row(row), h)
		}
	}
	unknown := slices.DeleteFunc(slices.Clone(report.GetHeld()), func(h *api.HostVolume) bool {
		seen := known[IdentityOfHeld(h)]
		known[IdentityOfHeld(h)] = true
		return seen
	})
	e.discover(n, unknown, maxStrays-strays)
	e.followName(n)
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
	if kind = cmp.Or(kind, api.VolumeManaged); kind != api.VolumeManaged { // it has one name for all
		return Identity{id: id, kind: kind}
	}
	return Identity{id, kind, runtime, generation}
}

// observe applies what a node that knew a row says about it. h is nil if the node doesn't hold it.
func (e *edit) observe(old *api.Volume, h *api.HostVolume) {
	if old.InTrash() {
		e.observeTrash(old, h)
		return
	}
	row := e.row(old)
	if see(row, h); h != nil && !row.Missing && e.view.Cluster().GetVersion() >= state.KnowsWriters {
		row.Written = row.Empty && e.view.HasWriter(row)
	}
	if e.isNeedless(row, h) {
		e.delete(old)
	}
}

func (e *edit) observeTrash(old *api.Volume, h *api.HostVolume) {
	isOurs := h != nil && old.Kind == api.VolumeManaged && (!h.Unowned || old.Adopted) && old.Former == ""
	switch {
	case old.Busy(), state.IsIncomplete(old) && !old.Trash.Purge: // its run creates it
	case old.Trash.Purge && !isOurs, !old.Exists && h == nil:
		e.delete(old)
	case old.Trash.Purge, old.Kind != api.VolumeManaged:
	default:
		row := e.row(old)
		if see(row, h); row.Trash.Unseen && h != nil && !row.Missing {
			e.keepAgain(row)
		}
	}
}

// keepAgain restarts the time in the trash of a copy that was out of reach.
func (e *edit) keepAgain(row *api.Volume) {
	if row.Trash.Unseen = false; row.Trash.Until != nil {
		row.Trash.Until = timestamppb.New(e.now.Add(state.TrashFor))
	}
}

// see changes a row by what its node holds, which may be nil. While the data is gone, the row keeps its mark.
func see(row *api.Volume, h *api.HostVolume) {
	row.Missing, row.Unowned = false, false
	switch {
	case h == nil:
		if row.Missing = row.Exists; !row.Exists {
			row.Former, row.Mark = "", ""
		}
	case row.Exists && !row.Empty && h.Empty && row.Mark != "" && h.Mark != "" && h.Mark != row.Mark:
		row.Missing = true
	case h.Unowned && !row.Adopted:
		if row.Unowned = true; slices.Contains(row.Formerly, h.Place) {
			row.Former = h.Place
		}
		if !row.Exists || row.Empty { // so that an empty replacement isn't taken for the data that an operator adopts
			if row.Mark = ""; !h.Empty && !row.PerNode {
				row.Mark = h.Mark
			} else if !h.Empty {
				row.Mark = unknownMark
			}
		}
	default:
		row.Formerly = nil
		row.Exists, row.Empty, row.Mark = true, h.Empty, cmp.Or(h.Mark, row.Mark)
		row.OptionsHash = h.OptionsHash
		if !row.InTrash() && h.ReplacedAt != nil && !h.ReplacedAt.AsTime().Before(row.ChosenAt.AsTime()) {
			row.Outdated = true
		}
	}
}

// isNeedless reports whether a row protects nothing: nothing is going to use it, and it stands for no data.
func (e *edit) isNeedless(row *api.Volume, h *api.HostVolume) bool {
	if row.Busy() || row.Kind == api.VolumeManaged && h != nil {
		return false
	}
	if len(e.view.VolumeUsers(row)) > 0 {
		return false
	}
	switch e.view.DeclarationOf(row) {
	case state.Undeclared:
		if row.Missing && len(e.view.Mounters(row)) > 0 { // a rollback must not start without the data
			return false
		}
		return !row.Exists || row.Empty && !row.Written || row.PerNode && row.Kind != api.VolumeManaged
	case state.Pinned:
		// While its node still lists a former volume that is gone, placement would offer that again and again.
		listed := func(name string) bool { return spec.ListsVolume(e.view.Node(row.NodeId), name) }
		return !row.Exists && len(row.Slots) == 0 && !slices.ContainsFunc(row.Formerly, listed) &&
			!state.IsUnfilled(row)
	}
	return true
}

// recordWork stores the result of the current step of a row's operation.
func recordWork(row *api.Volume, work []*api.VolumeWork) {
	op := row.Operation
	if op.Work != nil {
		return
	}
	for _, w := range work {
		if w.Key == row.Key() && w.Operation == op.Id && w.Seq == op.Seq {
			op.Work = w
		}
	}
}
